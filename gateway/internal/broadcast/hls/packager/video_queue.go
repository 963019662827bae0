package packager

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
)

const (
	// Limits of a videoQueue. Before the first part it holds a whole GOP.
	maxQueueFrames = 4096
	maxQueueBytes  = 96 << 20

	// cutTolerance is how far the times of one picture may differ between renditions.
	cutTolerance = 10 * time.Millisecond
	// minFrameStep keeps frames in order when a track's clock is corrected. It is also the duration of
	// a frame that is replayed, or came after its part was published, because later frames depend on it.
	minFrameStep = 100 * time.Microsecond
	// rushFactor makes that about the duration of such a frame at 25 fps.
	rushFactor = 400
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

// videoQueue holds the frames of a rendition that are not in a part yet. The composition offsets of
// its B-frames are negative, as in CMAF.
type videoQueue struct {
	playout.Progress
	playout.DecodeTimes
	filler
	sets cmaf.SetFilter

	codec   string // of the layer shown, and of black
	derived bool   // a transcoder makes the frames
	blank   bool   // the video is muted or absent

	frames   []frame // in decoding order
	bytes    int
	needKey  bool
	sinceKey int // the frames since the last keyframe
}

func newVideoQueue(codec string) *videoQueue {
	return &videoQueue{Step: minFrameStep / 2, Rush: rushFactor, codec: codec, needKey: true}
}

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
		q.sinceKey = 0
	}
	estimate := f.at
	f.at, f.early = q.Add(playout.Picture{At: f.at, Media: rtptime.Duration(f.tick, cmaf.VideoRate)}, !f.key)
	if !f.early {
		q.Advance(estimate, f.arrived, now)
	}
	q.frames, q.bytes, q.sinceKey = append(q.frames, f), q.bytes+f.size(), q.sinceKey+1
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
	n, _ := slices.BinarySearch(q.Times, at)
	n = q.withBFrames(n)
	for _, f := range q.frames[n:] {
		q.bytes -= f.size()
	}
	q.frames, q.Times = slices.Delete(q.frames, n, len(q.frames)), q.Times[:n]
	q.Depth, q.Last = 0, playout.Picture{}
	if n > 0 {
		q.Last.At = q.Times[n-1]
	}
}

// earliestEnd returns the time before which the published frames must not be followed by another
// track, or 0 if they may be at once.
func (q *videoQueue) earliestEnd() time.Duration {
	switch n := q.withBFrames(0); {
	case n == 0:
		return 0
	case n < len(q.Times):
		return q.Times[n]
	default:
		return q.Times[n-1] + shortestPart
	}
}

// drop removes the first n frames.
func (q *videoQueue) drop(n int) {
	for _, f := range q.frames[:n] {
		q.bytes -= f.size()
	}
	q.frames, q.Times = slices.Delete(q.frames, 0, n), slices.Delete(q.Times, 0, n)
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
		if f.key && q.Times[i] <= at+cutTolerance {
			q.drop(i)
			return
		}
	}
}

// has reports whether a frame is due before a time.
func (q *videoQueue) has(before time.Duration) bool { return len(q.Times) > 0 && q.Times[0] < before }

// complete reports whether all frames before a time have arrived.
func (q *videoQueue) complete(before time.Duration) bool {
	i := len(q.Times) - 1 - q.Depth
	return i >= 0 && q.Times[i] >= before
}

// keyBetween returns the time of the first keyframe in [from, to], not counting the first
// frame.
func (q *videoQueue) keyBetween(from, to time.Duration) (at time.Duration, ok bool) {
	for i := 1; i < len(q.Times) && q.Times[i] <= to; i++ {
		if q.frames[i].key && q.Times[i] >= from {
			return q.Times[i], true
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
	n, _ := slices.BinarySearch(q.Times, end-cutTolerance)
	for i := max(n, 1); i < len(q.Times) && q.Times[i] <= end+cutTolerance; i++ {
		if q.frames[i].key {
			n = i
			break
		}
	}
	n = max(1, min(n, q.sameFormat(), int(cmaf.VideoTicks(end)-cmaf.VideoTicks(start))))
	part := newVideoFragment(q.frames[:n], q.Times[:n], start, end)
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
