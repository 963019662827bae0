package restream

import (
	"slices"
	"time"
)

const (
	maxReorder = 16 // frames; the limit of H264
	// minStep keeps times distinct in RTMP, which counts milliseconds.
	minStep = time.Millisecond
	// leadStep spaces the decoding times that precede a track's first presentation time.
	leadStep = 33 * time.Millisecond
	// rushFactor is the speed at which frames are shown whose time has already been used.
	rushFactor = 16
)

// videoClock gives frames rising decoding times, and presentation times that are not before them.
//
// RTP has no decoding times. The nth frame in decoding order gets the (n-depth)th smallest
// presentation time, as it does in x264.
type videoClock struct {
	depth    int             // the most frames that are sent before, and shown after, another
	pending  []time.Duration // the sorted presentation times that have not been decoding times
	pts, dts time.Duration   // the highest so far

	keyframe time.Duration // the time of the last keyframe
	overlap  time.Duration // how much later it is shown, to follow the frames before it
}

// restart prepares for a keyframe that does not continue the previous frames.
func (c *videoClock) restart(depth int) { c.depth, c.pending = depth, c.pending[:0] }

// next returns the times of the next frame in decoding order.
func (c *videoClock) next(at time.Duration, key, reordered bool) (pts, dts time.Duration) {
	if key {
		c.keyframe, c.overlap = at, c.pts+time.Duration(c.depth+1)*minStep-at
	}
	pts = at
	if c.overlap > 0 {
		pts = max(at, c.keyframe+c.overlap+(at-c.keyframe)/rushFactor)
	}
	if reordered && pts < c.dts { // the SPS has understated the depth
		c.depth = min(c.depth+1, maxReorder)
	}
	i, _ := slices.BinarySearch(c.pending, pts)
	c.pending = slices.Insert(c.pending, i, pts)
	dts = c.pending[0]
	if missing := c.depth + 1 - len(c.pending); missing > 0 {
		dts -= time.Duration(missing) * leadStep
	} else {
		c.pending = slices.Delete(c.pending, 0, 1)
	}
	c.dts = max(dts, c.dts+minStep)
	pts = max(pts, c.dts)
	c.pts = max(c.pts, pts)
	return pts, c.dts
}
