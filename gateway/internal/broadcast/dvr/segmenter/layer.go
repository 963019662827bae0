package segmenter

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
)

// cutTolerance is how far the keyframes of two layers may be apart, and still begin the same piece.
const cutTolerance = 100 * time.Millisecond

// layer is a video rendition besides the main one. It has no filler: a piece has all of it or
// nothing, and playlists then name the main video instead.
type layer struct {
	videoQueue
	name    string
	rid     string
	derived bool
	input   *input       // nil while the program lacks the layer
	format  *cmaf.Format // in the last piece; nil if that did not have it
}

// isReady reports whether no more frames are to come for a piece that ends at a time.
func (l *layer) isReady(end time.Duration) bool {
	n := l.settled()
	return l.input == nil || n > 0 && l.Times[n-1] >= end+cutTolerance
}

// take removes the frames of a piece, and returns them, or nil if they do not cover it.
func (l *layer) take(p *openPiece) *mediaBuilder {
	start, end := p.videoStart, p.Position+p.Duration
	from, isKey := l.cutAt(start)
	if !p.startsWithKey && l.format != nil {
		from, isKey = 0, true
	}
	to, _ := l.cutAt(end)
	defer l.drop(to)
	l.format = nil
	if !isKey || from >= to || l.Times[to-1] < p.shown-time.Second {
		return nil
	}
	b := &mediaBuilder{rendition: l.name, format: l.frames[from].format, end: cmaf.VideoTicks(start)}
	if slices.ContainsFunc(l.frames[from:to], func(f frame) bool { return !f.format.Equal(b.format) }) {
		return nil
	}
	for i := from; i < to-1; i++ {
		l.write(b, i, l.Times[i+1])
	}
	l.write(b, to-1, end)
	l.format = b.format
	return b
}

// cutAt returns the index of a keyframe near a time, or else that of the first frame from then on.
func (l *layer) cutAt(at time.Duration) (index int, isKey bool) {
	for i, t := range l.Times {
		if l.frames[i].key && (t-at).Abs() <= cutTolerance {
			return i, true
		}
	}
	index, _ = slices.BinarySearch(l.Times, at-shortest)
	return index, false
}
