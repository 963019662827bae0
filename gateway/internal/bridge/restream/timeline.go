package restream

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

// maxLead is how far the timeline may be ahead of real time, and a frame from the present. It limits
// the filler that a publisher can cause.
const maxLead = time.Minute

// timeline follows the timestamps of a continuous input, the leader, however its delay changes. The
// SFU's estimates move with that delay, which an encoder's lookahead changes by seconds when the
// frame rate falls. Without a leader, the timeline advances with real time.
type timeline struct {
	lag time.Duration // behind the SFU's estimates

	leader  *input    // may be nil
	moment  uint32    // its timestamp when it was last sampled
	sampled time.Time // zero unless moment is valid
}

// lead makes an input the leader if it is continuous. in may be nil.
func (t *timeline) lead(in *input) {
	if in == nil || !in.offer.Continuous {
		in = nil
	}
	if in != t.leader {
		*t = timeline{lag: t.lag, leader: in}
	}
}

// follow takes up the change of the leader's delay, and returns that of the lag, which does not
// grow beyond limit.
func (t *timeline) follow(now time.Time, limit time.Duration) (change time.Duration) {
	if t.leader == nil {
		return 0
	}
	moment, reported, ok := t.leader.track.Moment(now)
	if !ok || !reported { // a report may precede the first packet
		return 0
	}
	before := t.lag
	if !t.sampled.IsZero() {
		delay := now.Sub(t.sampled) - rtptime.Duration32(int32(moment-t.moment), t.leader.offer.Codec.ClockRate)
		t.lag = max(min(t.lag+delay, max(t.lag, limit)), -maxLead)
	}
	t.moment, t.sampled = moment, now
	return t.lag - before
}

// finish drops a leader that has ended, and returns the change of the lag. The present moves to its
// last frame, because an encoder ends with all that it has held.
func (t *timeline) finish(now time.Duration) (change time.Duration) {
	before := t.lag
	*t = timeline{lag: max(min(t.lag, now-t.leader.highest), -maxLead)}
	return t.lag - before
}

// estimate returns the time of a frame. Those of the leader's publisher are trusted however early they are.
func (t *timeline) estimate(f frame, epoch, now time.Time) time.Duration {
	moment, _, ok := f.from.track.Moment(now)
	if !ok || t.leader == nil || !f.from.offer.Continuous && !f.from.offer.Derived {
		return f.at - t.lag
	}
	lead := rtptime.Duration32(int32(uint32(f.timestamp)-moment), f.track.Rate)
	return now.Sub(epoch) - t.lag + min(max(lead, -maxLead), maxLead)
}
