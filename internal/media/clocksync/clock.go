package clocksync

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

const (
	// maxStep is the largest step of a track's times, beyond real time, that is not a jump.
	maxStep = time.Second
	// slewShare is the part of video's progress by which it is moved back. More could reorder B-frames.
	slewShare = 5
)

// senderReport ties a stamp to the sender's time (RFC 3550 section 6.4.1). The zero value means none.
type senderReport struct {
	ntp   uint64
	stamp time.Duration
}

// Clock maps the stamps of a track to the time of the stream.
type Clock struct {
	slews  bool // corrections are gradual, because no frame may be dropped
	report senderReport

	started bool
	stamp   time.Duration // the DTS of the last packet
	arrived time.Duration // when that came
	anchor  time.Duration // the stamp whose time is offset
	offset  time.Duration
	stretch float64       // the share by which intervals are longer than the stamps say
	highest time.Duration // of the uncorrected times

	correction, goal time.Duration
	overlaps         bool          // a correction has moved the track back
	last             time.Duration // time of the last frame that was used

	burst burst
	drift drift
}

// advance takes the next packet. Jumps of the stamps are left to the caller, unless closesJumps is set.
func (c *Clock) advance(pts, dts, arrived time.Duration, other *Clock, closesJumps bool) {
	step, elapsed := c.uncorrected(dts)-c.uncorrected(c.stamp), arrived-c.arrived
	if closesJumps && (step < -maxStep || step > elapsed+maxStep) {
		c.offset += elapsed - step
	}
	c.stamp, c.arrived = dts, arrived
	c.drift.observe(sample{arrived: arrived, lag: arrived - c.uncorrected(dts), ahead: dts - other.stamp})

	at := c.uncorrected(pts)
	progress, change := max(0, at-c.highest), c.goal-c.correction
	if progress > 0 || at < c.highest-maxStep {
		c.highest = at
	}
	if c.slews {
		change = min(max(change, -progress/slewShare), progress)
	} else if change < 0 {
		c.overlaps = true
	}
	c.correction += change
}

func (c *Clock) uncorrected(stamp time.Duration) time.Duration {
	return c.offset + stamp - c.anchor + time.Duration(float64(stamp-c.anchor)*c.stretch)
}

// At returns the time of a stamp near that of the last packet.
func (c *Clock) At(stamp time.Duration) time.Duration { return c.uncorrected(stamp) + c.correction }

// scale multiplies the length of future intervals.
func (c *Clock) scale(factor float64) {
	c.offset, c.anchor = c.uncorrected(c.stamp), c.stamp
	c.stretch = (1+c.stretch)*factor - 1
}

// Report sets the track's last sender report. An NTP time of 0 means none.
func (c *Clock) Report(ntp uint64, stamp time.Duration) { c.report = senderReport{ntp, stamp} }

// Reset makes the next packet the first of its track.
func (c *Clock) Reset() { *c = Clock{slews: c.slews} }

// Forget drops what has been measured, because the stamps so far had a wrong unit.
func (c *Clock) Forget() { c.drift = drift{} }

// skew returns how far the goal of c must move to agree with other, or false if that is unknown.
func (c *Clock) skew(other *Clock) (time.Duration, bool) {
	between := rtptime.Duration(int64(c.report.ntp-other.report.ntp), rtptime.NTPRate)
	skew := other.uncorrected(other.report.stamp) + other.goal + between - c.uncorrected(c.report.stamp) - c.goal
	return skew, c.started && other.started && c.report.ntp != 0 && other.report.ntp != 0
}

// Repeats reports whether the next frame must be dropped, because a correction has moved it to a
// time that earlier frames cover. That happens only to audio.
func (c *Clock) Repeats(at time.Duration) bool {
	c.overlaps = c.overlaps && at <= c.last && c.last-at <= maxStartSkew
	if !c.overlaps {
		c.last = at
	}
	return c.overlaps
}

// burst is a run of frames of audio that have nearly the same stamp.
type burst struct {
	stamp    time.Duration // of its first frame
	duration time.Duration // of its frames so far
}

// ObserveBurst takes a frame of audio, whose duration is 0 if it is unknown. The last frame of a burst
// is the least delayed, which its stamp does not show.
func (c *Clock) ObserveBurst(stamp, duration time.Duration) {
	b := &c.burst
	if start := c.uncorrected(b.stamp); (c.uncorrected(stamp)-start).Abs() < duration/4 && b.duration < maxSkew {
		c.drift.observe(sample{arrived: c.arrived, lag: c.arrived - start - b.duration})
		b.duration += duration
	} else {
		*b = burst{stamp, duration}
	}
}
