// Package retry computes the delays between attempts and waits for them.
package retry

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strconv"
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

// After returns the delay that the header Retry-After asks for (RFC 9110 section 10.2.3), up to
// limit. It returns 0 if the header is absent or malformed.
func After(h http.Header, now time.Time, limit time.Duration) time.Duration {
	text := h.Get("Retry-After")
	if at, err := http.ParseTime(text); err == nil {
		return max(0, min(at.Sub(now), limit))
	}
	seconds, _ := strconv.ParseUint(text, 10, 31) // 0 if malformed, the maximum if too large
	return min(time.Duration(seconds)*time.Second, limit)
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
