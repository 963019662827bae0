// Package retry computes the delays between attempts and waits for them.
package retry

import (
	"context"
	"math/rand/v2"
	"time"
)

// Backoff returns the delay after a number of consecutive failures. The nominal delay
// starts at first and doubles up to limit. The result is random between half and all of
// it, so that callers do not retry together.
func Backoff(first, limit time.Duration, failures int) time.Duration {
	wait := limit
	if shift := max(failures-1, 0); first <= limit>>shift {
		wait = first << shift
	}
	return wait - rand.N(wait/2+1) //nolint:gosec // jitter needs no secure randomness
}

// Sleep waits for d. It returns ctx.Err() if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
