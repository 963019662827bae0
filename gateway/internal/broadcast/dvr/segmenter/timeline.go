package segmenter

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
)

const (
	// timelineStart is the time at which a generation starts. It leaves room for the cached GOP.
	timelineStart = 100 * time.Second

	// A track follows the leader once they differ by syncTolerance, by up to 1/slewDivisor of its
	// progress. It takes a difference above maxSlew at once, unless that falls by minCatchUp within stepAfter.
	syncTolerance = 4 * time.Millisecond
	slewDivisor   = 10
	maxSlew       = time.Second
	stepAfter     = 1500 * time.Millisecond
	minCatchUp    = 100 * time.Millisecond

	// A step of a track's timestamps is a jump if it exceeds maxEarly and leads beyond the present.
	maxEarly = 5 * time.Second
	// maxBurst is how far media may run ahead at once. Beyond that it may be half as fast again as
	// real time, which limits the filler that a publisher can cause.
	maxBurst = time.Minute
	// lagWindow is the media time over which the least delayed frame is found.
	lagWindow = 10 * time.Second
)

// trackClock maps a track's own times to the timeline.
type trackClock struct {
	zero time.Duration // when the track's time was 0, as the SFU now estimates it
	// Whether that comes from sender reports. The SFU falls back to arrivals for a moment after a large step.
	isReported, wasReported bool

	started    bool
	offset     time.Duration // from the track's time to the timeline
	newest     time.Duration // by the track's clock
	reordered  int           // the frames since then
	hasBFrames bool
	slewing    bool
	apart      time.Duration // since when it has been more than maxSlew from the leader; 0 if it is not
	distance   time.Duration // at that time
}

// end returns the time of the newest frame.
func (c *trackClock) end() time.Duration { return c.newest + c.offset }

// maxLead returns how far ahead of the present a frame may be. One to which B-frames refer is sent
// before them, however long they are shown.
func (c *trackClock) maxLead() time.Duration {
	if c.hasBFrames {
		return maxStall
	}
	return maxEarly
}

// timeline follows the timestamps of one track, the leader, however late its frames arrive. The
// SFU's estimates move after a stall, so they only say how the other tracks relate to the leader.
type timeline struct {
	leader *input
	shift  time.Duration // from the SFU's estimates to the timeline

	lags      [2]time.Duration // the least from a frame's time to its arrival, in this window and the last
	windowEnd time.Duration    // 0 before the first frame

	limit, limited time.Duration // the latest time of a frame, and when it was set
}

// lag returns the difference from a time to its date.
func (t *timeline) lag() time.Duration { return min(t.lags[0], t.lags[1]) }

// present returns the time of a frame that arrives now without delay.
func (t *timeline) present(now time.Duration) time.Duration { return now - t.lag() }

// startAt makes a time the present.
func (t *timeline) startAt(present, now time.Duration) {
	*t = timeline{shift: present - now, lags: [2]time.Duration{now - present, now - present}, limit: present + maxBurst, limited: now}
}

// advance prepares for the frames that have just been read.
func (t *timeline) advance(now time.Duration) {
	t.limit, t.limited = min(t.limit+(now-t.limited)*3/2, t.present(now)+maxBurst), now
	if t.leader != nil {
		t.move(t.leader, 0)
	}
}

// leadWithAudio makes an input of audio the leader. After a pause it is first aligned with the last
// leader. If it is far from that, it follows until that has been resolved.
func (t *timeline) leadWithAudio(in *input) {
	c := &in.clock
	switch difference := c.zero + t.shift - c.offset; {
	case t.leader == in || !c.started:
	case difference.Abs() > maxSlew:
		return
	case difference.Abs() > playout.MaxAudioDrift:
		c.offset += difference
	}
	t.leader, c.apart = in, 0
}

// move delays the following frames of an input.
func (t *timeline) move(in *input, by time.Duration) {
	in.clock.offset += by
	if in == t.leader && in.clock.started {
		t.shift = in.clock.offset - in.clock.zero
	}
}

// place sets the time of an input's next frame.
func (t *timeline) place(in *input, f *frame, now time.Duration) {
	c := &in.clock
	step, byArrival := f.media-c.newest, t.present(f.arrived)-f.media
	switch {
	case !c.started:
		c.started = true
		c.offset = min(max(c.zero+t.shift, byArrival-maxBurst), byArrival+maxBurst)
	case step < 0 && !f.key && c.reordered < playout.MaxReorder && step > -maxBurst:
		c.reordered, c.hasBFrames = c.reordered+1, true
		f.at, f.reordered = f.media+c.offset, true
		return
	case step < -maxSlew, step > maxEarly && c.offset-byArrival > c.maxLead():
		c.offset = byArrival
	case in != t.leader && (c.isReported || !c.wasReported):
		c.follow(c.zero+t.shift, step, now)
	}
	t.move(in, min(0, t.limit-f.media-c.offset))
	c.newest, c.reordered = f.media, 0
	f.at = c.end()
}

// follow moves the offset toward a target, for a frame that advances the track by step.
func (c *trackClock) follow(target, step, now time.Duration) {
	difference, most := target-c.offset, max(step, 0)/slewDivisor
	if difference.Abs() > maxSlew { // the SFU may have seen the end of a stall in only one track
		if c.apart == 0 || c.distance-difference.Abs() > minCatchUp {
			c.apart, c.distance = now, difference.Abs()
		} else if now-c.apart >= stepAfter {
			c.offset = target
		}
		return
	}
	c.apart = 0
	if c.slewing || difference.Abs() > syncTolerance {
		c.offset += min(max(difference, -most), most)
		c.slewing = c.offset != target
	}
}

// observe measures the delay of a frame that is stored, by its decoding time.
func (t *timeline) observe(f frame) {
	lag := f.arrived - f.at
	switch {
	case t.windowEnd == 0:
		t.lags, t.windowEnd = [2]time.Duration{lag, lag}, f.at+lagWindow
	case f.at >= t.windowEnd:
		t.lags, t.windowEnd = [2]time.Duration{lag, t.lags[0]}, f.at+lagWindow
	default:
		t.lags[0] = min(t.lags[0], lag)
	}
}
