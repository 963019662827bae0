package segmenter

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/cmaf"
)

const (
	// rushFactor is how much faster frames are shown whose time has been taken. They cannot be dropped,
	// because later frames depend on them.
	rushFactor = 400
	// shortest is the least duration of a piece, and the error of a time that is tolerated.
	shortest = time.Millisecond
	// minStep keeps the times of two frames distinct in ticks.
	minStep = 20 * time.Microsecond
	// usualReorder is expected before a stream has shown any B-frames.
	usualReorder = 2
)

// videoQueue holds the frames of a rendition that have not been written.
//
// RTP has no decoding times. The nth frame in decoding order gets the nth smallest presentation
// time, so a keyframe has the same decoding time in renditions with and without B-frames.
type videoQueue struct {
	frames  []frame         // in decoding order
	times   []time.Duration // their decoding times
	bytes   int
	reorder int // the most frames that were sent before, and are shown after, another
	group   int // the last frame that was not reordered, and those since
	sets    cmaf.SetFilter

	// The last two frames that were not reordered, without their data.
	previous, newest frame
}

// push adds the next frame in decoding order.
func (q *videoQueue) push(f frame) {
	if f.filler {
		f.media = q.newest.media // so that the B-frames of the next picture follow it in order
	}
	if f.reordered && !q.newest.filler && f.media < q.newest.media {
		f.at = q.interpolate(f.media)
	} else {
		f.at = max(f.at, q.newest.at+min(max((f.media-q.newest.media)/rushFactor, 2*minStep), 2*shortest))
		q.previous, q.newest, q.group = q.newest, frame{at: f.at, media: f.media, filler: f.filler}, 0
	}
	q.group++
	i, _ := slices.BinarySearch(q.times, f.at-minStep+1)
	for ; i < len(q.times) && q.times[i] < f.at+minStep; i++ {
		f.at = q.times[i] + minStep
	}
	q.reorder = min(max(q.reorder, len(q.times)-i), maxReorder)
	q.frames, q.times, q.bytes = append(q.frames, f), slices.Insert(q.times, i, f.at), q.bytes+f.size()
}

// interpolate returns the time of a B-frame. It stays between its neighbours if those were moved.
func (q *videoQueue) interpolate(media time.Duration) time.Duration {
	before, after := q.previous, q.newest
	if before.at == 0 || media <= before.media {
		return after.at - (after.media - media)
	}
	share := float64(media-before.media) / float64(after.media-before.media)
	return before.at + time.Duration(share*float64(after.at-before.at))
}

// settled returns how many decoding times no later frame can change.
func (q *videoQueue) settled() int {
	if q.newest.filler {
		return len(q.times)
	}
	return len(q.times) - max(q.reorder, usualReorder, q.group)
}

// write adds frame i to b, where it lasts until a time.
func (q *videoQueue) write(b *mediaBuilder, i int, until time.Duration) {
	f := q.frames[i]
	shown := cmaf.VideoTicks(f.at)
	s := cmaf.Sample{Duration: uint32(max(cmaf.VideoTicks(until)-b.end, 1)), Key: f.key, Data: q.sets.Apply(f.format, f.data)}
	if f.at != q.times[i] {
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
	q.frames, q.times = slices.Delete(q.frames, 0, n), slices.Delete(q.times, 0, n)
}
