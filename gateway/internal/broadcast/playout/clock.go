package playout

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// A frame's time is kept within these bounds, whatever the publisher's timestamps say.
	maxFrameAge  = time.Minute
	maxFrameLead = 2 * time.Second
	// maxReorderLead replaces maxFrameLead as far as B-frames explain the lead.
	maxReorderLead = 16 * time.Second
	// reorderWindow is the number of pictures, up to a given one, of which one is shown before that one is decoded.
	reorderWindow = 6
)

// FrameClock puts the frames of a track on the timeline.
type FrameClock struct {
	epoch               time.Time
	track               *sfu.Track
	isVideo, continuous bool
	recent              []int64 // the last timestamps
}

// NewFrameClock returns the clock of a track, whose times count from epoch.
func NewFrameClock(epoch time.Time, t *sfu.Track) *FrameClock {
	o := t.Offer()
	return &FrameClock{epoch: epoch, track: t, isVideo: o.Kind == "video", continuous: o.Continuous}
}

// Next returns the time of the next frame. The SFU's estimate keeps a publisher's
// tracks in sync, and the 32-bit difference survives the wrap of the timestamps.
func (c *FrameClock) Next(timestamp int64, rate uint32) time.Duration {
	now, lead := time.Now(), maxFrameLead
	if c.isVideo {
		lead = min(lead+c.reorderLead(timestamp, rate), maxReorderLead)
	}
	moment, _, ok := c.track.Moment(now)
	if !ok {
		return now.Sub(c.epoch)
	}
	age := rtptime.Duration32(int32(moment-uint32(timestamp)), rate)
	return now.Sub(c.epoch) - min(max(age, -lead), maxFrameAge)
}

// reorderLead takes the next picture, and returns how early it may be. A picture arrives when it is to
// be decoded, which at a low frame rate is seconds before its time.
func (c *FrameClock) reorderLead(timestamp int64, rate uint32) time.Duration {
	c.recent = append(slices.Delete(c.recent, 0, len(c.recent)/reorderWindow), timestamp)
	lead := rtptime.Duration(timestamp-slices.Min(c.recent), int64(rate)).Round(time.Second)
	if lead > 0 && !c.continuous && len(c.recent) == reorderWindow && !c.track.Offer().BFrames { // it may be a jump
		return 0
	}
	return lead
}
