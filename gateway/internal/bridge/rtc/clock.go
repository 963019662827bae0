package rtc

import (
	"time"

	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

// Sender reports correct a skew between these limits. A smaller one is noise, and a larger one
// than a cached keyframe explains means that the reports of the two tracks are not from one clock.
const minSkew, maxSkew = 10 * time.Millisecond, 15 * time.Second

// clock converts the RTP timestamps of a pulled track to the time that both tracks share.
type clock struct {
	rate    int64 // in Hz
	started bool
	last    int64              // extended timestamp of the last frame
	offset  time.Duration      // the time of timestamp 0
	skew    time.Duration      // what remains to be added to offset
	report  *rtcp.SenderReport // the latest; may be nil
}

// advance returns the time of the next frame. That of the first one is its arrival.
func (c *clock) advance(timestamp int64, arrival time.Duration) time.Duration {
	if !c.started {
		c.started, c.last, c.offset = true, timestamp, arrival-rtptime.Duration(timestamp, c.rate)
	}
	// Steps of half a frame interval keep the frames in order.
	limit := max(0, rtptime.Duration(timestamp-c.last, c.rate)/2)
	step := max(-limit, min(c.skew, limit))
	c.last, c.offset, c.skew = timestamp, c.offset+step, c.skew-step
	return c.offset + rtptime.Duration(timestamp, c.rate)
}

// alignTo begins to move c to where the sender reports place it relative to reference (RFC 3550
// section 6.4.1).
func (c *clock) alignTo(reference *clock) {
	if !c.started || !reference.started || c.report == nil || reference.report == nil {
		return
	}
	between := rtptime.Duration(int64(c.report.NTPTime-reference.report.NTPTime), rtptime.NTPRate)
	if skew := reference.reportTime() + between - c.reportTime(); skew.Abs() >= minSkew && skew.Abs() <= maxSkew {
		c.skew = skew
	} else {
		c.skew = 0
	}
}

// jumpTo is like alignTo, but moves c at once. It returns by how much.
func (c *clock) jumpTo(reference *clock) time.Duration {
	c.alignTo(reference)
	step := c.skew
	c.offset, c.skew = c.offset+step, 0
	return step
}

func (c *clock) reportTime() time.Duration {
	return c.offset + rtptime.Duration(c.last+int64(int32(c.report.RTPTime-uint32(c.last))), c.rate)
}
