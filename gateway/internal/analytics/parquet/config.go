package parquet

import (
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

const (
	defaultInterval   = 5 * time.Minute
	defaultMaxBacklog = 256 << 20
	defaultPrefix     = "analytics"
)

// Config configures an Exporter.
type Config struct {
	// Store is a directory, s3://bucket/prefix or http(s)://host/bucket/prefix. The default
	// prefix is "analytics".
	Store string
	// These apply to a bucket, as in [store.Config].
	Endpoint, Region, CA string
	AccessKey, SecretKey string

	Outbox     string        // local directory for events that are not in the store yet
	Interval   time.Duration // how long an event waits for others; 0: 5 minutes
	MaxBacklog int64         // bytes of waiting events, above which the oldest are dropped; 0: 256 MiB
	Log        *slog.Logger  // nil disables logging

	SharedSpace func() (left int64, shared bool) // see diskspace.Shared; may be nil
}

// scheme matches the start of a URL, but not a drive letter.
var scheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]+:`)

// IsBucket reports whether Store is a URL rather than a directory.
func (c *Config) IsBucket() bool { return scheme.MatchString(c.Store) }

// Validate reports the errors in the location of the store, without reading any file.
func (c *Config) Validate() error {
	if c.IsBucket() {
		bucket := c.bucket()
		return bucket.Validate()
	}
	if c.Store == "" {
		return errors.New("the store is neither a directory nor a URL")
	}
	return nil
}

// Preflight returns the error for which [Open] would refuse the store. It writes nothing
// and does not use the network.
func (c *Config) Preflight() error {
	d, err := c.openDestination()
	if err == nil {
		d.close()
	}
	return err
}

func (c *Config) openDestination() (destination, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	if !c.IsBucket() {
		return openDirectory(c.Store)
	}
	s, err := objectstore.Open(c.bucket())
	if err != nil {
		return nil, fmt.Errorf("open the bucket: %w", err)
	}
	return bucket{s}, nil
}

func (c *Config) bucket() objectstore.Config {
	cfg := objectstore.DefaultConfig()
	cfg.URL, cfg.Endpoint, cfg.Region, cfg.CA = withDefaultPrefix(c.Store), c.Endpoint, c.Region, c.CA
	cfg.AccessKey, cfg.SecretKey, cfg.Log = c.AccessKey, c.SecretKey, c.Log
	cfg.MinWait, cfg.MaxWait = uploadRetryDelay, uploadRetryDelay
	return cfg
}

// withDefaultPrefix adds a prefix to a URL that ends with the bucket. Package store would
// use that of recordings.
func withDefaultPrefix(location string) string {
	u, err := url.Parse(location)
	if err != nil {
		return location
	}
	path := u.Path
	if u.Scheme == "s3" {
		path = u.Host + path
	}
	path = strings.Trim(path, "/")
	if path == "" || strings.Contains(path, "/") {
		return location
	}
	return u.JoinPath(defaultPrefix).String()
}
