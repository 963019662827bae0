package ffmpeg

import (
	"context"
	"errors"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// ErrInterrupted ends an attempt of a Supervisor without counting as a failure.
var ErrInterrupted = errors.New("the input has paused or changed its format")

// Supervisor repeats a conversion, with a growing pause after each failure. To run a process
// only on demand, wait for the demand in Await, and end the attempt with ErrInterrupted.
type Supervisor struct {
	// The bounds of the pause after a failure. An attempt that outlasts MaxBackoff resets it.
	MinBackoff, MaxBackoff time.Duration
	// MinInterval is the least time from the start of an interrupted attempt to the next one.
	MinInterval time.Duration

	// Attempt runs until it fails or ctx is done, usually in Tool.Convert.
	Attempt func(ctx context.Context) error
	// Failed gets the error of each failed attempt.
	Failed func(error)

	// Await, if not nil, waits until there is work for the next attempt, or ctx is done.
	Await func(ctx context.Context)
	// WasRunning, if not nil, reports whether the attempt that has just failed produced output.
	// If it did not, its duration does not reset the pause.
	WasRunning func() bool
	// AfterPause, if not nil, is called after each pause, to drop the input that is now too old.
	AfterPause func()
}

// Run makes attempts until ctx is done. It calls all functions on its caller's goroutine.
func (s Supervisor) Run(ctx context.Context) {
	for failures := 0; ; {
		if s.Await != nil {
			s.Await(ctx)
			if ctx.Err() != nil {
				return
			}
		}
		began := time.Now()
		err := s.Attempt(ctx)
		if ctx.Err() != nil {
			return
		}
		lasted := time.Since(began)
		pause := s.MinInterval - lasted
		if !errors.Is(err, ErrInterrupted) {
			failures++
			if lasted > s.MaxBackoff && (s.WasRunning == nil || s.WasRunning()) {
				failures = 1
			}
			pause = retry.Backoff(s.MinBackoff, s.MaxBackoff, failures)
			s.Failed(err)
		}
		if retry.Sleep(ctx, pause) != nil {
			return
		}
		if pause > 0 && s.AfterPause != nil {
			s.AfterPause()
		}
	}
}
