package store

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"
)

// backoff returns the delay after a number of consecutive failures. A RefusedError gets
// the longest delay, because an operator has to fix its cause first.
func (c *Config) backoff(failures int, err error) time.Duration {
	wait := c.MaxWait
	if _, refused := errors.AsType[*RefusedError](err); !refused {
		for wait = c.MinWait; failures > 1 && wait < c.MaxWait; failures-- {
			wait *= 2
		}
		wait = min(wait, c.MaxWait)
	}
	return wait/2 + rand.N(wait/2+1) //nolint:gosec // jitter needs no secure randomness
}

// sleep waits for the given duration. It returns ctx.Err() if ctx is done first.
func sleep(ctx context.Context, wait time.Duration) error {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
