package store

import (
	"errors"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// backoff returns the delay after a number of consecutive failures. A RefusedError gets
// the longest delay, because an operator has to fix its cause first.
func (c *Config) backoff(failures int, err error) time.Duration {
	if _, refused := errors.AsType[*RefusedError](err); refused {
		return retry.Backoff(c.MaxWait, c.MaxWait, failures)
	}
	return retry.Backoff(c.MinWait, c.MaxWait, failures)
}
