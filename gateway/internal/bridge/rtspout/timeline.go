package rtspout

import (
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/packet"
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
	began    time.Time // the time of the source's first packet

	lastIn, lastOut uint32
	overlaps        bool // the source has not passed lastOut yet
}

// current returns the outgoing timestamp of this moment, or false if src has no clock yet.
func (t *timeline) current(src packet.Source, now time.Time) (uint32, bool) {
	clock, ok := src.Clock(now)
	if ok {
		t.anchor, t.anchorAt = clock+t.offset, now
	}
	return t.anchor, ok
}

// begin continues with a source, whose first packet has the timestamp first.
func (t *timeline) begin(src packet.Source, first uint32, now time.Time) {
	clock, ok := src.Clock(now)
	if !ok {
		clock = first
	}
	if !t.anchorAt.IsZero() {
		t.offset = t.anchor + uint32(int64(now.Sub(t.anchorAt).Seconds()*float64(t.rate))) - clock
		t.overlaps, t.lastIn = true, first-1
	}
	t.anchor, t.anchorAt = clock+t.offset, now
	t.began = now.Add(-rtptime.Duration(int64(int32(clock-first)), int64(t.rate)))
}

// at returns the outgoing timestamp of a time. Without a source yet, it fixes that for the first one.
func (t *timeline) at(when time.Time) uint32 {
	if t.anchorAt.IsZero() {
		t.anchor, t.anchorAt = t.rate*uint32(maxOverlap/time.Second), when // so that nothing overlaps
	}
	return t.anchor + uint32(rtptime.NearestTicks(when.Sub(t.anchorAt), int64(t.rate)))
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
