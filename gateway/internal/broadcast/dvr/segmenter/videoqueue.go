package segmenter

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
)

const (
	// rushFactor is how much faster frames are shown whose time has been taken.
	rushFactor = 400
	// shortest is the least duration of a piece, and the error of a time that is tolerated.
	shortest = time.Millisecond
	// minStep keeps the times of two frames distinct in ticks.
	minStep = 20 * time.Microsecond
	// usualReorder is expected before a stream has shown any B-frames.
	usualReorder = 2
)

// videoQueue holds the frames of a rendition that have not been written.
type videoQueue struct {
	playout.DecodeTimes
	frames       []frame // in decoding order
	bytes        int
	sets         cmaf.SetFilter
	endsInFiller bool // the newest picture is not the publisher's
}

func newVideoQueue() videoQueue {
	return videoQueue{Step: minStep, Rush: rushFactor}
}

// push adds the next frame in decoding order.
func (q *videoQueue) push(f frame) {
	if f.filler {
		f.media = q.Last.Media // so that the B-frames of the next picture follow it in order
	}
	f.at, _ = q.Add(playout.Picture{At: f.at, Media: f.media}, f.reordered && !q.endsInFiller)
	q.frames, q.bytes, q.endsInFiller = append(q.frames, f), q.bytes+f.size(), f.filler
}

// settled returns how many decoding times no later frame can change.
func (q *videoQueue) settled() int {
	if q.endsInFiller {
		return len(q.Times)
	}
	return len(q.Times) - max(q.Depth, usualReorder, q.Group)
}

// write adds frame i to b, where it lasts until a time.
func (q *videoQueue) write(b *mediaBuilder, i int, until time.Duration) {
	f := q.frames[i]
	shown := cmaf.VideoTicks(f.at)
	s := cmaf.Sample{Duration: uint32(max(cmaf.VideoTicks(until)-b.end, 1)), Key: f.key, Data: q.sets.Apply(f.format, f.data)}
	if f.at != q.Times[i] {
		s.Offset = int32(shown - b.end)
	}
	if f.unlisted {
		shown = -1
	}
	b.add(s, shown)
}

// drop removes the first n frames.
func (q *videoQueue) drop(n int) {
	for _, f := range q.frames[:n] {
		q.bytes -= f.size()
	}
	q.frames, q.Times = slices.Delete(q.frames, 0, n), slices.Delete(q.Times, 0, n)
}
