package rtsp

import (
	"slices"
	"time"
)

const (
	// maxDepth is the most pictures that are sent before, and shown after, another. More mean a jump back.
	maxDepth = 4
	// B-frames are expected in the first startPictures, and for reorderPictures after the last one.
	startPictures, reorderPictures = 16, 250
	// maxStep is the largest step of the stamps, beyond real time, that cannot be a jump.
	maxStep = time.Second
)

// pictureTimes are the stamps of a picture.
type pictureTimes struct {
	pts, dts time.Duration
	// isEarly is set if the picture either follows a jump, or precedes B-frames at a low frame rate.
	// Only the next one tells which.
	isEarly bool
}

// decodingOrder estimates decoding times, which RTP lacks. A picture that B-frames refer to is sent
// early, which says nothing about its clock. As in x264, a picture is decoded at the highest
// presentation time so far but depth.
type decodingOrder struct {
	last, previous pictureTimes
	arrived        time.Time       // of last
	highest        []time.Duration // sorted; up to maxDepth+1
	depth          int
	expected       int // the number of pictures for which B-frames are expected
}

// next takes the stamp of a packet.
func (o *decodingOrder) next(pts time.Duration, now time.Time) (dts time.Duration) {
	if o.highest == nil {
		*o = decodingOrder{last: pictureTimes{pts: pts, dts: pts}, arrived: now, highest: []time.Duration{pts}, expected: startPictures}
	}
	if pts == o.last.pts {
		return o.last.dts
	}
	elapsed, n := now.Sub(o.arrived), len(o.highest)
	step := pts - o.highest[n-1]
	// After a jump, B-frames and real time cover only a small part of the step.
	if o.last.isEarly && (elapsed+max(0, -step))*2*maxDepth < o.highest[n-1]-o.highest[n-2] {
		o.last.dts, o.highest = o.last.pts, append(o.highest[:0], o.last.pts)
	}
	depth := o.depth
	o.insert(pts)
	o.previous, o.arrived = o.last, now
	o.last = pictureTimes{pts: pts, isEarly: o.expected > 0 && step > elapsed+maxStep}
	o.last.dts = o.highest[max(0, len(o.highest)-1-o.depth)]
	if o.depth > depth || o.depth == 0 && o.last.isEarly { // the depth may be greater yet
		o.last.dts = min(o.last.dts, o.previous.dts+elapsed)
	}
	if len(o.highest) > 1 { // a greater depth must not look like a jump back
		o.last.dts = max(o.last.dts, o.previous.dts-maxStep/2)
	}
	return o.last.dts
}

// insert adds a picture to highest, and updates the depth.
func (o *decodingOrder) insert(pts time.Duration) {
	i, _ := slices.BinarySearch(o.highest, pts)
	switch later := len(o.highest) - i; {
	case later > maxDepth, o.highest[0]-pts > maxStep:
		o.highest, i = o.highest[:0], 0
	case later > 0:
		o.depth, o.expected = max(o.depth, later), reorderPictures
	case o.expected > 0:
		o.expected--
	default:
		o.depth = 0
	}
	o.highest = slices.Insert(o.highest, i, pts)
	o.highest = slices.Delete(o.highest, 0, max(0, len(o.highest)-1-maxDepth))
}

// lead returns how long before its time one of the last two pictures is decoded, and 0 for any other.
func (o *decodingOrder) lead(pts time.Duration) time.Duration {
	for _, picture := range [...]pictureTimes{o.last, o.previous} {
		if picture.pts == pts {
			return pts - picture.dts
		}
	}
	return 0
}

// awaitsNext reports whether the lead of a picture is known only when the next one begins.
func (o *decodingOrder) awaitsNext(pts time.Duration) bool {
	return pts == o.last.pts && o.last.isEarly
}
