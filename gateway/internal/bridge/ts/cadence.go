package ts

import (
	"bytes"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// minInterval is the least time between pictures that is assumed.
const minInterval = time.Second / 120

// cadence times pictures without a PTS. The standard asks for one only every 0.7 s (section 2.7.4).
type cadence struct {
	last     time.Duration // the last DTS that was stated
	pictures int           // since then, including that one
	interval time.Duration
}

// observe takes a stated DTS.
func (c *cadence) observe(dts time.Duration) {
	if step := dts - c.last; c.pictures > 0 && step > 0 && step <= time.Second {
		c.interval = step / time.Duration(c.pictures)
	}
	c.last, c.pictures = dts, 1
}

// next returns the time from the last picture to one without a PTS.
func (c *cadence) next() time.Duration {
	c.pictures++
	return max(c.interval, minInterval)
}

// startsWithDelimiter reports whether the payload of a PES packet begins a picture.
func startsWithDelimiter(payload []byte, codec string) bool {
	unit, ok := bytes.CutPrefix(payload, []byte("\x00"+nalu.StartCode))
	return ok && len(unit) > 0 && (codec == frames.H264 && nalu.H264Type(unit) == 9 || codec == frames.H265 && nalu.H265Type(unit) == 35)
}
