package packager

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/media/cmaf"
	"github.com/sluicemedia/sluice/internal/media/playout"
)

const (
	// Limits of a videoQueue. Before the first part it holds a whole GOP.
	maxQueueFrames = 4096
	maxQueueBytes  = 96 << 20

	maxReorder = 16 // frames; the limit of H264 and H265
	// cutTolerance is how far the times of one picture may differ between renditions.
	cutTolerance = 10 * time.Millisecond
	// minFrameStep keeps frames in order when a track's clock is corrected. It is also the duration of
	// a frame that is replayed, or came after its part was published, because later frames depend on it.
	minFrameStep = 100 * time.Microsecond
)

// frame is a video frame on the timeline.
type frame struct {
	at      time.Duration // presentation time
	tick    int64         // extended RTP timestamp, which shows reordering
	arrived time.Duration
	key     bool
	early   bool // it is a B-frame: a frame that was sent before it is shown after it
	data    []byte
	format  *cmaf.Format
}

// size returns the bytes that a frame keeps in memory. Each keyframe may have a format of its own.
func (f frame) size() int {
	if f.key && f.format != nil {
		return len(f.data) + f.format.Size()
	}
	return len(f.data)
}

// frameTime is the RTP timestamp and the presentation time of a frame.
type frameTime struct {
	tick int64
	at   time.Duration
}

// videoQueue holds the frames of a rendition that are not in a part yet.
//
// RTP has no decoding times. The nth frame in decoding order gets the nth smallest
// presentation time, which makes the composition offsets of B-frames negative, as in CMAF.
// A keyframe then has the same decoding time in renditions with and without B-frames.
type videoQueue struct {
	playout.Progress
	filler
	sets cmaf.SetFilter

	codec   string // of the layer shown, and of black
	derived bool   // a transcoder makes the frames
	blank   bool   // the video is muted or absent

	frames  []frame         // in decoding order
	times   []time.Duration // their decoding times
	bytes   int
	needKey bool
	recent  []frameTime // of the last frames since the keyframe
	reorder int         // the most frames that were sent before, and are shown after, another
}

func newVideoQueue(codec string) *videoQueue { return &videoQueue{codec: codec, needKey: true} }

// push adds the next frame in decoding order.
func (q *videoQueue) push(f frame, now time.Duration) {
	if len(q.frames) >= maxQueueFrames || q.bytes+f.size() > maxQueueBytes {
		q.drop(len(q.frames))
		q.needKey = true
	}
	q.needKey = q.needKey && !f.key
	if q.needKey {
		return
	}
	if f.key {
		q.recent = q.recent[:0]
	}
	later := 0
	for _, other := range q.recent {
		if other.tick > f.tick {
			later++
		}
	}
	q.reorder = max(q.reorder, later)
	if later == 0 {
		q.Advance(f.at, f.arrived, now)
		if n := len(q.times); n > 0 {
			f.at = max(f.at, q.times[n-1]+minFrameStep)
		}
	} else {
		f.at, f.early = q.keepInOrder(f), true
	}
	q.recent = append(q.recent[max(0, len(q.recent)-maxReorder+1):], frameTime{f.tick, f.at})
	i, _ := slices.BinarySearch(q.times, f.at)
	q.frames, q.times, q.bytes = append(q.frames, f), slices.Insert(q.times, i, f.at), q.bytes+f.size()
}

// keepInOrder returns the time of a B-frame. If the track's clock has been corrected since the
// frames that are shown before and after it, that time is interpolated between theirs.
func (q *videoQueue) keepInOrder(f frame) time.Duration {
	var before, after *frameTime
	for i := range q.recent {
		switch other := &q.recent[i]; {
		case other.tick < f.tick && (before == nil || other.tick > before.tick):
			before = other
		case other.tick > f.tick && (after == nil || other.tick < after.tick):
			after = other
		}
	}
	if before == nil || before.at < f.at && f.at < after.at {
		return f.at
	}
	share := float64(f.tick-before.tick) / float64(after.tick-before.tick)
	return before.at + time.Duration(share*float64(after.at-before.at))
}

// withBFrames extends a number of frames by the B-frames that follow them. A track must not end
// before those: its last P-frame would overlap the next video, and browsers remove such a frame
// with all that depend on it, which leaves a hole.
func (q *videoQueue) withBFrames(n int) int {
	for n < len(q.frames) && q.frames[n].early {
		n++
	}
	return n
}

// splice prepares for another track, whose first keyframe is at the given time.
func (q *videoQueue) splice(at time.Duration) {
	n, _ := slices.BinarySearch(q.times, at)
	n = q.withBFrames(n)
	for _, f := range q.frames[n:] {
		q.bytes -= f.size()
	}
	q.frames, q.times = slices.Delete(q.frames, n, len(q.frames)), q.times[:n]
	q.reorder = 0
}

// earliestEnd returns the time before which the published frames must not be followed by another
// track, or 0 if they may be at once.
func (q *videoQueue) earliestEnd() time.Duration {
	switch n := q.withBFrames(0); {
	case n == 0:
		return 0
	case n < len(q.times):
		return q.times[n]
	default:
		return q.times[n-1] + shortestPart
	}
}

// drop removes the first n frames.
func (q *videoQueue) drop(n int) {
	for _, f := range q.frames[:n] {
		q.bytes -= f.size()
	}
	q.frames, q.times = slices.Delete(q.frames, 0, n), slices.Delete(q.times, 0, n)
}

// skipToKey drops the frames that depend on earlier ones.
func (q *videoQueue) skipToKey() {
	n := slices.IndexFunc(q.frames, func(f frame) bool { return f.key })
	if n < 0 {
		n, q.needKey = len(q.frames), true
	}
	q.drop(n)
}

// startAt drops the frames before the last keyframe that is due at a time.
func (q *videoQueue) startAt(at time.Duration) {
	for i, f := range slices.Backward(q.frames) {
		if f.key && q.times[i] <= at+cutTolerance {
			q.drop(i)
			return
		}
	}
}

// has reports whether a frame is due before a time.
func (q *videoQueue) has(before time.Duration) bool { return len(q.times) > 0 && q.times[0] < before }

// complete reports whether all frames before a time have arrived.
func (q *videoQueue) complete(before time.Duration) bool {
	i := len(q.times) - 1 - q.reorder
	return i >= 0 && q.times[i] >= before
}

// keyBetween returns the time of the first keyframe in [from, to], not counting the first
// frame.
func (q *videoQueue) keyBetween(from, to time.Duration) (at time.Duration, ok bool) {
	for i := 1; i < len(q.times) && q.times[i] <= to; i++ {
		if q.frames[i].key && q.times[i] >= from {
			return q.times[i], true
		}
	}
	return 0, false
}

// sameFormat returns how many frames have the format of the first.
func (q *videoQueue) sameFormat() int {
	for i, f := range q.frames {
		if f.format != q.frames[0].format {
			return i
		}
	}
	return len(q.frames)
}

// framesToFill returns how many frames reach a number of bytes, or else the number of all.
func (q *videoQueue) framesToFill(bytes int) int {
	for i, f := range q.frames {
		bytes -= len(f.data)
		if bytes <= 0 {
			return i + 1
		}
	}
	return len(q.frames)
}

// take removes at least one frame and returns the part from start to end.
func (q *videoQueue) take(start, end time.Duration) fragment {
	n, _ := slices.BinarySearch(q.times, end-cutTolerance)
	for i := max(n, 1); i < len(q.times) && q.times[i] <= end+cutTolerance; i++ {
		if q.frames[i].key {
			n = i
			break
		}
	}
	n = max(1, min(n, q.sameFormat(), int(cmaf.VideoTicks(end)-cmaf.VideoTicks(start))))
	part := newVideoFragment(q.frames[:n], q.times[:n], start, end)
	for i, f := range q.frames[:n] {
		f.data = q.sets.Apply(f.format, f.data)
		part.samples[i].Data = f.data
		q.shown(f)
	}
	q.drop(n)
	return part
}

// newVideoFragment returns a part that lasts exactly from start to end. It moves the first
// frame to start, and frames that are late or early into the part.
func newVideoFragment(frames []frame, times []time.Duration, start, end time.Duration) fragment {
	n := len(frames)
	dts := make([]int64, n+1)
	dts[0], dts[n] = cmaf.VideoTicks(start), cmaf.VideoTicks(end)
	step := (dts[n] - dts[0]) / int64(n)
	if times[n-1] >= start { // otherwise the whole stream is late, and keeps its pace
		step = min(step, cmaf.VideoTicks(minFrameStep))
	}
	for i := 1; i < n; i++ {
		dts[i] = min(max(cmaf.VideoTicks(times[i]), dts[i-1]+step), dts[n]-int64(n-i)*step)
	}
	part := fragment{format: frames[0].format, start: dts[0], duration: end - start, samples: make([]cmaf.Sample, n)}
	for i, f := range frames {
		pts := cmaf.VideoTicks(f.at)
		if j, ok := slices.BinarySearch(times, f.at); ok {
			pts = dts[j]
		}
		part.samples[i] = cmaf.Sample{Duration: uint32(dts[i+1] - dts[i]), Offset: int32(pts - dts[i]), Key: f.key, Data: f.data}
	}
	return part
}
