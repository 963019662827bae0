package objectstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
)

// Store is a bucket, or the part of one under a prefix. Its methods take keys from
// [Key] and prepend the prefix.
type Store struct {
	cfg    Config
	loc    location
	core   *minio.Core
	client *http.Transport
	bare   atomic.Bool // an upload succeeded only without checksum headers

	mu     sync.Mutex          // guards active
	active map[string]struct{} // keys being uploaded
}

// Open returns a Store without contacting the server; see [Store.Check]. If cfg has no
// credentials, they come from the environment (AWS_ACCESS_KEY_ID,
// AWS_SECRET_ACCESS_KEY), from the file named by AWS_SHARED_CREDENTIALS_FILE or
// ~/.aws/credentials, or, at Amazon, from the instance role.
func Open(cfg Config) (*Store, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	for _, v := range cfg.ignoredVariables(os.Getenv) { //nolint:forbidigo // the credentials come from the same environment
		cfg.Log.Warn("the object store ignores an environment variable", "variable", v.name, "effect", v.effect)
	}
	at, err := cfg.parseLocation()
	if err != nil {
		return nil, err
	}
	transport, err := cfg.transport()
	if err != nil {
		return nil, err
	}
	creds, err := cfg.credentials(at, &http.Client{Transport: transport, Timeout: 30 * time.Second})
	if err != nil {
		return nil, err
	}
	core, err := minio.NewCore(at.endpoint.Host, &minio.Options{
		Creds: creds, Secure: at.endpoint.Scheme == "https", Transport: transport, Region: cfg.Region,
		MaxRetries: 1, // see Config.backoff and Config.retryRead
	})
	if err != nil {
		return nil, fmt.Errorf("the store: %w", err)
	}
	return &Store{cfg: cfg, loc: at, core: core, client: transport, active: map[string]struct{}{}}, nil
}

// Close closes the idle connections. Call it after all other calls have returned.
func (s *Store) Close() { s.client.CloseIdleConnections() }

// fullKey returns key with the store's prefix.
func (s *Store) fullKey(key string) string { return s.loc.prefix + key }

// URL returns the address of an object as s3://bucket/key. The key is not escaped
// further, because S3 tools do not decode it.
func (s *Store) URL(key string) string { return "s3://" + s.loc.bucket + "/" + s.fullKey(key) }

// stat returns the metadata of an object. A response to HEAD has no body and so no error
// code: a wrong secret key looks like a missing permission, and a missing bucket like a
// missing object. A GET of one byte tells them apart.
func (s *Store) stat(ctx context.Context, key string, opts minio.StatObjectOptions) (minio.ObjectInfo, error) {
	info, err := s.core.StatObject(ctx, s.loc.bucket, s.fullKey(key), opts)
	if minio.ToErrorResponse(err).StatusCode/100 != 4 {
		return info, classifyError(err)
	}
	var first minio.GetObjectOptions
	first.Set("Range", "bytes=0-0")
	body, _, _, cause := s.core.GetObject(ctx, s.loc.bucket, s.fullKey(key), first)
	if cause != nil {
		return info, classifyError(cause)
	}
	body.Close()
	return info, classifyError(err)
}

// Delete deletes an object. A missing object is not an error.
func (s *Store) Delete(ctx context.Context, key string) error {
	err := classifyError(s.core.RemoveObject(ctx, s.loc.bucket, s.fullKey(key), minio.RemoveObjectOptions{}))
	if err != nil && !errors.Is(err, errNoObject) {
		return fmt.Errorf("delete %s: %w", key, err)
	}
	return nil
}
