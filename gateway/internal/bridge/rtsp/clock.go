package rtsp

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/clocksync"
)

// probedFrames is how many frames of audio must agree on another clock rate than the SDP's.
const probedFrames = 8

// usualRates are the clock rates, in Hz, with which devices stamp audio.
var usualRates = []int64{1000, 8000, 16000, 32000, 44100, 48000, 90000}

// senderReport ties a timestamp to the server's time (RFC 3550 section 6.4.1). The zero value means none.
type senderReport struct {
	ntp uint64
	rtp uint32
}

// clock turns the RTP timestamps of a track into the stamps of a clocksync.Clock.
type clock struct {
	*clocksync.Clock
	rate   int64
	report senderReport
	probe  rateProbe

	started   bool
	timestamp uint32 // of the last packet
	ticks     int64  // from the first packet to the last

	mayReorder bool
	order      decodingOrder
}

// advance takes the next packet, and returns its stamps.
func (c *clock) advance(timestamp uint32, now time.Time) (pts, dts time.Duration) {
	if !c.started {
		c.started, c.timestamp = true, timestamp
		c.setReport(c.report)
	}
	c.ticks += int64(int32(timestamp - c.timestamp))
	c.timestamp = timestamp
	pts = c.stamp(timestamp)
	if c.mayReorder {
		return pts, c.order.next(pts, now)
	}
	return pts, pts
}

// stamp converts a timestamp near that of the last packet.
func (c *clock) stamp(timestamp uint32) time.Duration {
	return rtptime.Duration(c.ticks+int64(int32(timestamp-c.timestamp)), c.rate)
}

// setReport must be called again when the stamp of the report changes.
func (c *clock) setReport(r senderReport) {
	c.report = r
	c.Report(r.ntp, c.stamp(r.rtp))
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
		c.rate = found
		c.Forget()
	case found != c.rate: // it was a loss, or jitter
		c.rate, p.frames = p.announced, probedFrames
	}
	c.setReport(c.report)
	p.frames++
	p.timestamp, p.duration = timestamp, duration
}
