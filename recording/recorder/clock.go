package recorder

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/spool"
)

const (
	// maxJump is the largest difference between the timestamp step and the arrival step
	// of two frames. The network cannot cause more, so the publisher must have reset
	// its timestamps.
	maxJump = 10 * time.Second
	// maxBack is how far timestamps may go backwards, as they do when frames are
	// reordered. At a low frame rate they go further, but stay among the last reorderFrames.
	maxBack       = time.Second
	reorderFrames = 6
	// maxContinuousJump replaces both for a continuous track. Only a pause in which its timestamps wrap exceeds it.
	maxContinuousJump = time.Hour
)

// clock converts a stream's RTP timestamps to a continuous count, across wraparounds
// and jumps.
type clock struct {
	rate       uint32 // Hz
	continuous bool   // see sfu.TrackConfig
	mayReorder bool
	recent     []int64 // the counts of the last frames, if they may be reordered

	// The newest frame:
	wire    uint32    // timestamp as sent
	count   int64     // timestamp as recorded
	arrived time.Time // zero before the first frame
}

// limits returns how far timestamps may go back, and how far they may differ from the arrivals.
func (c *clock) limits() (back, jump time.Duration) {
	if c.continuous {
		return maxContinuousJump, maxContinuousJump
	}
	if len(c.recent) > 0 {
		return max(maxBack, spool.Ticks(c.count-slices.Min(c.recent)-1, c.rate)), maxJump
	}
	return maxBack, maxJump
}

// stepsBack reports whether the next timestamp is so far back that extend ignores it, but too
// close for the track to take it for a new clock.
func (c *clock) stepsBack(timestamp uint32) bool {
	step := spool.Ticks(int64(int32(timestamp-c.wire)), c.rate)
	back, jump := c.limits()
	return !c.arrived.IsZero() && -jump <= step && step < -back
}

// extend returns the continuous count for the timestamp of the next frame.
func (c *clock) extend(timestamp uint32, arrived time.Time) int64 {
	step, elapsed := int64(int32(timestamp-c.wire)), arrived.Sub(c.arrived)
	back, jump := c.limits()
	switch mediaStep := spool.Ticks(step, c.rate); {
	case c.arrived.IsZero():
		step = int64(timestamp)
	case mediaStep < -back || (mediaStep-elapsed).Abs() > jump:
		step = c.ticks(max(elapsed, time.Millisecond))
	}
	c.wire, c.count, c.arrived = timestamp, c.count+step, arrived
	if c.mayReorder {
		c.recent = append(slices.Delete(c.recent, 0, len(c.recent)/reorderFrames), c.count)
	}
	return c.count
}

// sync returns the sync point for now. Right after a jump the track may still use the
// old timestamps, so sync falls back to the arrival time of the newest frame.
func (c *clock) sync(track *sfu.Track, now time.Time) spool.Sync {
	timestamp, reported, ok := track.Moment(now)
	ahead, elapsed := int64(int32(timestamp-c.wire)), now.Sub(c.arrived)
	delay := spool.Ticks(ahead, c.rate) - elapsed
	if _, jump := c.limits(); !ok || delay.Abs() > jump {
		return spool.Sync{Clock: c.count + c.ticks(elapsed), Wire: c.wire + uint32(c.ticks(elapsed))}
	}
	return spool.Sync{Clock: c.count + ahead, Wire: timestamp, Delay: delay, Reported: reported}
}

func (c *clock) ticks(d time.Duration) int64 { return rtptime.NearestTicks(d, int64(c.rate)) }
