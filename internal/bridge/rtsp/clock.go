package rtsp

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

const (
	// maxStep is the largest step of a track's times, beyond real time, that is not a jump.
	maxStep = time.Second
	// slewShare is the part of video's progress by which it is moved back. More could reorder B-frames.
	slewShare = 5
	// probedFrames is how many frames of audio must agree on another clock rate than the SDP's.
	probedFrames = 8
)

// usualRates are the clock rates, in Hz, with which devices stamp audio.
var usualRates = []int64{1000, 8000, 16000, 32000, 44100, 48000, 90000}

// senderReport ties a timestamp to the server's time (RFC 3550 section 6.4.1). The zero value means none.
type senderReport struct {
	ntp uint64
	rtp uint32
}

// clock maps the RTP timestamps of a track to the time of the stream. A track begins at its
// arrival time, which a synchronizer then corrects.
type clock struct {
	rate   int64
	slews  bool // corrections are gradual, because no frame may be dropped
	report senderReport

	started   bool
	timestamp uint32        // of the last packet
	arrived   time.Duration // likewise
	ticks     int64         // from offset to the last packet
	offset    time.Duration
	stretch   float64       // the share by which ticks are longer than rate says
	highest   time.Duration // of the uncorrected times

	correction, goal time.Duration
	overlaps         bool          // a correction has moved the track back
	last             time.Duration // time of the last frame that was used

	burst burst
	probe rateProbe
	drift drift
}

func (c *clock) start(timestamp uint32, at time.Duration) {
	c.started, c.timestamp, c.offset, c.arrived = true, timestamp, at, at
}

// advance takes the next packet. Jumps of the timestamps are left to the caller, unless closesJumps is set.
func (c *clock) advance(timestamp uint32, arrived time.Duration, closesJumps bool) {
	step, elapsed := c.uncorrected(timestamp)-c.uncorrected(c.timestamp), arrived-c.arrived
	if closesJumps && (step < -maxStep || step > elapsed+maxStep) {
		c.offset += elapsed - step
	}
	c.ticks += int64(int32(timestamp - c.timestamp))
	c.timestamp, c.arrived = timestamp, arrived
	at := c.uncorrected(timestamp)
	c.drift.observe(sample{arrived: arrived, lag: arrived - at})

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

// uncorrected returns the time of a timestamp near that of the last packet, without the correction.
func (c *clock) uncorrected(timestamp uint32) time.Duration {
	nominal := rtptime.Duration(c.ticks+int64(int32(timestamp-c.timestamp)), c.rate)
	return c.offset + nominal + time.Duration(float64(nominal)*c.stretch)
}

// at returns the time of a timestamp near that of the last packet.
func (c *clock) at(timestamp uint32) time.Duration { return c.uncorrected(timestamp) + c.correction }

// scale multiplies the length of future ticks.
func (c *clock) scale(factor float64) {
	c.offset, c.ticks = c.uncorrected(c.timestamp), 0
	c.stretch = (1+c.stretch)*factor - 1
}

// skew returns how far the goal of c must move to agree with other, or false if that is unknown.
func (c *clock) skew(other *clock) (time.Duration, bool) {
	between := rtptime.Duration(int64(c.report.ntp-other.report.ntp), rtptime.NTPRate)
	skew := other.uncorrected(other.report.rtp) + other.goal + between - c.uncorrected(c.report.rtp) - c.goal
	return skew, c.started && other.started && c.report.ntp != 0 && other.report.ntp != 0
}

// repeats reports whether the next frame must be dropped, because a correction has moved it to a
// time that earlier frames cover.
func (c *clock) repeats(at time.Duration) bool {
	c.overlaps = c.overlaps && at <= c.last && c.last-at <= maxStartSkew
	if !c.overlaps {
		c.last = at
	}
	return c.overlaps
}

// burst is a run of frames of audio that have nearly the same timestamp.
type burst struct {
	timestamp uint32        // of its first frame
	duration  time.Duration // of its frames so far
}

// observeBurst takes a frame of audio, whose duration is 0 if it is unknown. The last frame of a burst
// is the least delayed, which its timestamp does not show.
func (c *clock) observeBurst(timestamp uint32, duration time.Duration) {
	b := &c.burst
	if start := c.uncorrected(b.timestamp); (c.uncorrected(timestamp)-start).Abs() < duration/4 && b.duration < maxSkew {
		c.drift.observe(sample{arrived: c.arrived, lag: c.arrived - start - b.duration})
		b.duration += duration
	} else {
		*b = burst{timestamp, duration}
	}
}

// rateProbe compares the timestamps of a track's first frames of audio with their durations.
type rateProbe struct {
	announced int64 // the rate of the SDP
	frames    int
	timestamp uint32        // of the last frame
	duration  time.Duration // likewise
}

// probeRate takes a frame of audio, whose duration is 0 if it is unknown, and corrects the rate.
func (c *clock) probeRate(timestamp uint32, duration time.Duration) {
	p := &c.probe
	if p.frames >= probedFrames || duration == 0 {
		return
	}
	found := p.announced
	for _, rate := range usualRates {
		if (rtptime.Duration(int64(timestamp-p.timestamp), rate) - p.duration).Abs() <= p.duration/100 {
			found = rate
		}
	}
	switch {
	case p.frames == 0:
		p.announced = c.rate
	case p.frames == 1 && found != c.rate:
		c.rate, c.drift = found, drift{}
	case found != c.rate: // it was a loss, or jitter
		c.rate, p.frames = p.announced, probedFrames
	}
	p.frames++
	p.timestamp, p.duration = timestamp, duration
}
