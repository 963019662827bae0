package mix

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

// clock is the timeline of a mix. All times in this package are durations on it.
type clock struct{ epoch time.Time }

// newClock returns a clock that began a minute ago, so that frames from a keyframe cache
// have positive times.
func newClock() clock { return clock{time.Now().Add(-time.Minute)} }

func (c clock) now() time.Duration { return time.Since(c.epoch) }

func (c clock) at(t time.Time) time.Duration { return t.Sub(c.epoch) }

// pace calls step rate times a second with the number of the step on the clock, until it
// fails or ctx is done. If it falls more than slack steps behind, it continues at the present.
func (c clock) pace(ctx context.Context, rate, slack int64, step func(n int64) error) error {
	for n := rtptime.Ticks(c.now(), rate) + 1; ctx.Err() == nil; n++ {
		if err := retry.Sleep(ctx, rtptime.Duration(n, rate)-c.now()); err != nil {
			break
		}
		if present := rtptime.Ticks(c.now(), rate); present-n > slack {
			n = present
		}
		if err := step(n); err != nil {
			return err
		}
	}
	return ctx.Err()
}
