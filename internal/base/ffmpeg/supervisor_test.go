package ffmpeg

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestSupervisorPauses(t *testing.T) {
	const ms = time.Millisecond
	attempts := []struct {
		name        string
		lasts       time.Duration
		err         error
		running     bool
		least, most time.Duration // of the following pause
	}{
		{"the first failure", 0, ErrStalled, false, 500 * ms, 1000 * ms},
		{"a short run", time.Second, ErrStalled, true, 1000 * ms, 2000 * ms},
		{"an early interruption", 100 * ms, ErrInterrupted, true, 200 * ms, 200 * ms},
		{"a late interruption", time.Minute, ErrInterrupted, true, 0, 0},
		{"a long attempt without output", time.Minute, ErrStalled, false, 2000 * ms, 4000 * ms},
		{"a long run", time.Minute, ErrStalled, true, 500 * ms, 1000 * ms},
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var (
			ended          time.Time
			failed, paused bool
		)
		n := -1
		Supervisor{
			MinBackoff: time.Second, MaxBackoff: 30 * time.Second, MinInterval: 300 * ms,
			Await: func(context.Context) {
				if n >= 0 {
					a, pause := attempts[n], time.Since(ended)
					if pause < a.least || pause > a.most {
						t.Errorf("%s: got a pause of %v, want %v to %v", a.name, pause, a.least, a.most)
					}
					if failed != errors.Is(a.err, ErrStalled) || paused != (a.most > 0) {
						t.Errorf("%s: got calls of Failed %t and of AfterPause %t", a.name, failed, paused)
					}
				}
				n, failed, paused = n+1, false, false
				time.Sleep(time.Hour) // it must not count as part of the attempt
				if n == len(attempts) {
					cancel()
				}
			},
			Attempt: func(context.Context) error {
				time.Sleep(attempts[n].lasts)
				ended = time.Now()
				return attempts[n].err
			},
			WasRunning: func() bool { return attempts[n].running },
			Failed:     func(error) { failed = true },
			AfterPause: func() { paused = true },
		}.Run(ctx)
		if n != len(attempts) {
			t.Errorf("got %d attempts, want %d", n, len(attempts))
		}
	})
}

func TestSupervisorStopsWithoutAFailure(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	Supervisor{
		Attempt: func(context.Context) error {
			cancel()
			return ctx.Err()
		},
		Failed: func(err error) { t.Errorf("got the failure %v, want none", err) },
	}.Run(ctx)
}
