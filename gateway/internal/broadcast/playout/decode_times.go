package playout

import (
	"slices"
	"time"
)

// MaxReorder is the most frames that are sent before, and shown after, another. It is the limit of H264 and H265.
const MaxReorder = 16

// maxRushSteps limits the interval of frames that are shown in a rush, in steps.
const maxRushSteps = 100

// Picture is a frame of video for DecodeTimes.
type Picture struct {
	At    time.Duration // on the timeline
	Media time.Duration // by its track's own clock, which shows the order
}

// DecodeTimes derives the decoding times of an output's video, which RTP does not have (ADR 101). The nth frame
// in decoding order gets the nth smallest presentation time, so a keyframe has the same decoding time in
// renditions with and without B-frames.
//
// It keeps the pictures in their order when the timeline is corrected. A frame whose time has been taken
// cannot be dropped, because later frames depend on it, so it is shown in a rush.
type DecodeTimes struct {
	Step time.Duration // the least difference of two times, which the output's container can still tell
	Rush time.Duration // how many times faster such frames are shown

	// Times are the decoding times of the frames that the output holds. It removes those that it has used.
	Times []time.Duration
	Depth int // the most frames so far that were sent before, and are shown after, another

	Previous, Last Picture // the last two that were not reordered
	Group          int     // Last, and the frames since
}

// Add takes the next frame in decoding order, and returns its presentation time. mayReorder is false for a frame
// that cannot be shown before an earlier one, such as a keyframe.
func (d *DecodeTimes) Add(p Picture, mayReorder bool) (at time.Duration, isReordered bool) {
	isJump := p.Media <= d.Previous.Media && p.At > d.Last.At
	isReordered = mayReorder && p.Media < d.Last.Media && d.Group <= MaxReorder && !isJump
	if isReordered {
		at = d.interpolate(p.Media)
	} else {
		at = max(p.At, d.Last.At+min(max((p.Media-d.Last.Media)/d.Rush, 2*d.Step), maxRushSteps*d.Step))
		d.Previous, d.Last, d.Group = d.Last, Picture{at, p.Media}, 0
	}
	d.Group++
	i, _ := slices.BinarySearch(d.Times, at-d.Step+1)
	for ; i < len(d.Times) && d.Times[i] < at+d.Step; i++ {
		at = d.Times[i] + d.Step
	}
	d.Depth, d.Times = min(max(d.Depth, len(d.Times)-i), MaxReorder), slices.Insert(d.Times, i, at)
	return at, isReordered
}

// interpolate returns the time of a B-frame. It stays between its neighbours if those were moved.
func (d *DecodeTimes) interpolate(media time.Duration) time.Duration {
	before, after := d.Previous, d.Last
	if before.At == 0 || media <= before.Media {
		return after.At - (after.Media - media)
	}
	share := float64(media-before.Media) / float64(after.Media-before.Media)
	return before.At + time.Duration(share*float64(after.At-before.At))
}
