package rtspout

import (
	"time"

	"github.com/sluicemedia/sluice/egress"
)

// maxOverlap exceeds the age of any cached keyframe.
const maxOverlap = 20 * time.Second

// timeline maps the timestamps of successive sources to one that follows the node's clock, so
// that audio and video stay in sync also for a client that ignores sender reports.
type timeline struct {
	rate   uint32
	offset uint32 // outgoing minus incoming timestamp

	anchor   uint32 // the outgoing timestamp at anchorAt
	anchorAt time.Time

	lastIn, lastOut uint32
	overlaps        bool // the source has not passed lastOut yet
}

// current returns the outgoing timestamp of this moment, or false if src has no clock yet.
func (t *timeline) current(src egress.Source, now time.Time) (uint32, bool) {
	clock, ok := src.Clock(now)
	if ok {
		t.anchor, t.anchorAt = clock+t.offset, now
	}
	return t.anchor, ok
}

// begin continues with a source, whose first packet has the timestamp first.
func (t *timeline) begin(src egress.Source, first uint32, now time.Time) {
	clock, ok := src.Clock(now)
	if !ok {
		clock = first
	}
	if !t.anchorAt.IsZero() {
		t.offset = t.anchor + uint32(int64(now.Sub(t.anchorAt).Seconds()*float64(t.rate))) - clock
		t.overlaps, t.lastIn = true, first-1
	}
	t.anchor, t.anchorAt = clock+t.offset, now
}

// translate returns the outgoing timestamp of the next packet. Frames that are older than the last
// one of the previous source follow it at intervals of a millisecond.
func (t *timeline) translate(in uint32) uint32 {
	out := in + t.offset
	t.overlaps = t.overlaps && t.lastOut-out < t.rate*uint32(maxOverlap/time.Second)
	switch {
	case !t.overlaps:
		t.lastOut = out
	case in != t.lastIn:
		t.lastOut += t.rate / 1000
	}
	t.lastIn = in
	return t.lastOut
}
