package ts

import (
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
)

// clock converts the timestamps of a stream, which count 90 kHz in 33 bits and begin anywhere.
type clock struct {
	decoder mpegts.TimeDecoder
	first   int64
	started bool
}

// sinceFirst returns the time from the first timestamp that it was given to this one.
func (c *clock) sinceFirst(ticks int64) time.Duration {
	ticks = c.decoder.Decode(ticks)
	if !c.started {
		c.first = ticks
		c.started = true
	}
	return time.Duration(ticks-c.first) * (100 * time.Microsecond) / 9
}
