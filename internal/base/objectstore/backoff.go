package objectstore

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// A client waits for a read, so it is repeated sooner and less often than an upload.
const (
	maxReadAttempts = 5
	firstReadWait   = 50 * time.Millisecond
)

// retryRead calls read until it succeeds, its error is permanent, or it has failed maxReadAttempts
// times. It returns the last error.
func (c *Config) retryRead(ctx context.Context, read func() error) error {
	for failures := 1; ; failures++ {
		err := read()
		_, refused := errors.AsType[*RefusedError](err)
		if err == nil || refused || errors.Is(err, fs.ErrNotExist) || failures == maxReadAttempts || ctx.Err() != nil {
			return err
		}
		if waitErr := retry.Sleep(ctx, retry.Backoff(min(firstReadWait, c.MinWait), c.MaxWait, failures)); waitErr != nil {
			return errors.Join(err, waitErr)
		}
	}
}

// backoff returns the delay after a number of consecutive failures. A RefusedError gets
// the longest delay, because an operator has to fix its cause first.
func (c *Config) backoff(failures int, err error) time.Duration {
	if _, refused := errors.AsType[*RefusedError](err); refused {
		return retry.Backoff(c.MaxWait, c.MaxWait, failures)
	}
	return retry.Backoff(c.MinWait, c.MaxWait, failures)
}
