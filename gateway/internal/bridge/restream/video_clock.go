package restream

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
)

const (
	// minStep keeps times distinct in RTMP, which counts milliseconds.
	minStep = time.Millisecond
	// leadStep spaces the decoding times that precede a track's first presentation time.
	leadStep = 33 * time.Millisecond
	// rushFactor is the speed at which frames are shown whose time has already been used.
	rushFactor = 16
)

// videoClock gives frames rising decoding times, and presentation times that are not before them. It
// cannot wait for later frames, so it delays the decoding times by the depth, as x264 does.
type videoClock struct {
	pending playout.DecodeTimes // those that have not been used
	depth   int                 // the most frames that are sent before, and shown after, another
	dts     time.Duration       // the last
}

func newVideoClock() videoClock {
	return videoClock{pending: playout.DecodeTimes{Step: minStep, Rush: rushFactor}}
}

// restart prepares for a keyframe that does not continue the previous frames, given its Picture.Media.
func (c *videoClock) restart(depth int, media time.Duration) {
	c.depth, c.pending.Times, c.pending.Last.Media = depth, c.pending.Times[:0], media
	c.pending.Last.At += time.Duration(depth) * minStep
}

// next returns the times of the next frame in decoding order.
func (c *videoClock) next(p playout.Picture, mayReorder bool) (pts, dts time.Duration) {
	pts, isReordered := c.pending.Add(p, mayReorder)
	if isReordered && pts < c.dts { // the SPS has understated the depth
		c.depth = min(c.depth+1, playout.MaxReorder)
	}
	dts = c.pending.Times[0]
	if missing := c.depth + 1 - len(c.pending.Times); missing > 0 {
		dts -= time.Duration(missing) * leadStep
	} else {
		c.pending.Times = slices.Delete(c.pending.Times, 0, 1)
	}
	c.dts = max(dts, c.dts+minStep)
	return max(pts, c.dts), c.dts
}
