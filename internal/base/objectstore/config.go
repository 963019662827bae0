package objectstore

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// Config configures a Store. Start from [DefaultConfig].
type Config struct {
	// URL is s3://bucket/prefix, or http(s)://host/bucket/prefix for a self-hosted
	// server. The default prefix is "recordings". Sluice owns everything under the
	// prefix.
	URL string
	// Endpoint is the server of an s3 URL, as http(s)://host. The default is Amazon S3.
	Endpoint string
	Region   string // if empty, it is requested from the server
	// AccessKey and SecretKey are the credentials. If both are empty, see [Open].
	AccessKey, SecretKey string
	// CA is a file of PEM certificates that are trusted in addition to the system's.
	CA  string
	Log *slog.Logger // nil disables logging

	// MinWait and MaxWait limit the retry delay, which doubles from MinWait up to
	// MaxWait. The actual wait is a random value between half of the delay and all of
	// it.
	MinWait, MaxWait time.Duration
	// Quiet is the idle timeout of a connection during a request.
	Quiet time.Duration
}

// DefaultConfig returns a Config with the default timeouts.
func DefaultConfig() Config {
	return Config{MinWait: time.Second, MaxWait: 5 * time.Minute, Quiet: 2 * time.Minute}
}

// Validate reports all errors in the configuration.
func (c *Config) Validate() error {
	_, err := c.parseLocation()
	if (c.AccessKey == "") != (c.SecretKey == "") {
		err = errors.Join(err, errors.New("the access key and the secret key must be set together"))
	}
	if c.MinWait <= 0 || c.MaxWait < c.MinWait || c.Quiet <= 0 {
		err = errors.Join(err, errors.New("the retry delays and the idle timeout must be positive, and MinWait must not exceed MaxWait"))
	}
	return err
}

const (
	amazon        = "https://s3.amazonaws.com"
	defaultPrefix = "recordings"
)

// location identifies the server, bucket and prefix of a store.
type location struct {
	endpoint *url.URL
	bucket   string
	prefix   string // ends with a slash
}

// parseLocation parses URL and Endpoint. Its errors do not quote them, because they may
// contain passwords.
func (c *Config) parseLocation() (p location, err error) {
	u, err := url.Parse(c.URL)
	if err != nil {
		return p, errors.New("the URL of the store is malformed")
	}
	endpoint, path := cmp.Or(c.Endpoint, amazon), u.Host+u.Path
	if u.Scheme != "s3" {
		if c.Endpoint != "" {
			return p, errors.New("an endpoint requires a URL of the form s3://bucket/prefix")
		}
		endpoint, path = u.Scheme+"://"+u.Host, strings.TrimPrefix(u.Path, "/")
	}
	p.endpoint, err = url.Parse(endpoint)
	switch {
	case err != nil, p.endpoint.Scheme != "http" && p.endpoint.Scheme != "https", p.endpoint.Hostname() == "", strings.Trim(p.endpoint.Path, "/") != "":
		return p, errors.New("the store is neither s3://bucket/prefix nor https://host/bucket/prefix")
	case u.User != nil || p.endpoint.User != nil || u.RawQuery != "" || u.Fragment != "":
		return p, errors.New("the URL of the store must contain only a host, a bucket and a prefix")
	}
	p.bucket, p.prefix, _ = strings.Cut(path, "/")
	p.prefix = cmp.Or(strings.Trim(p.prefix, "/"), defaultPrefix) + "/"
	if host := p.endpoint.Hostname(); u.Scheme != "s3" && strings.HasSuffix(host, ".amazonaws.com") && !strings.HasPrefix(host, "s3") {
		return p, fmt.Errorf("the host name %s contains the bucket: use s3://bucket/prefix", host)
	}
	if err := s3utils.CheckValidBucketName(p.bucket); err != nil {
		return p, fmt.Errorf("the URL of the store names no bucket: %w", err)
	}
	return p, nil
}
