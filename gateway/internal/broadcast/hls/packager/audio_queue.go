package packager

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/cmaf"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/base/rtptime"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

const (
	// audioTolerance is how far a frame may be from its place. It exceeds half a frame of
	// silence, so that adding or dropping one settles.
	audioTolerance = 12 * time.Millisecond
	// maxAudioCarry is how much audio may wait for the next part because it did not fit.
	maxAudioCarry  = 100 * time.Millisecond
	maxAudioFrames = 4096
)

// audioQueue holds the audio that is not in a part yet. Its parts have no holes: it adds
// silence for frames that are missing, and drops those that come too late.
type audioQueue struct {
	playout.Progress
	format   *cmaf.Format
	rate     int64 // Hz
	silence  playout.AudioFrame
	replaced func(time.Duration) // is told of the silence that stands for frames
	active   bool                // it has joined the segments
	flowed   bool                // a frame has been placed
	stalled  bool                // the last part ended in silence for lack of frames, and none has come since

	frames     []playout.AudioFrame
	placed     []cmaf.Sample // the samples from start to end
	start, end int64         // in ticks
}

func newAudioQueue(t *frames.Track, replaced func(time.Duration)) (*audioQueue, error) {
	f, err := cmaf.NewAudioFormat(*t)
	return &audioQueue{format: f, rate: int64(t.Rate), silence: playout.Silence(t), replaced: replaced}, err
}

// ticks rounds a time to the time scale of the audio.
func (q *audioQueue) ticks(d time.Duration) int64 { return rtptime.NearestTicks(d, q.rate) }

func (q *audioQueue) duration(ticks int64) time.Duration { return rtptime.Duration(ticks, q.rate) }

// grace returns how long a part waits for frames that are overdue. The pacer fills every pause
// within playout.AudioGrace, so only a failing encoder exceeds that.
func (q *audioQueue) grace() time.Duration {
	switch {
	case q.stalled:
		return stalledGrace
	case q.Newest == 0:
		return flowingGrace
	}
	return playout.AudioGrace + flowingGrace
}

// complete reports whether the frames reach a time even if they are placed early.
func (q *audioQueue) complete(until time.Duration) bool { return q.Newest-audioTolerance >= until }

func (q *audioQueue) push(f playout.AudioFrame, now time.Duration) {
	if len(q.frames) >= maxAudioFrames {
		q.frames = slices.Delete(q.frames, 0, maxAudioFrames/2)
	}
	q.frames, q.stalled = append(q.frames, f), false
	q.Advance(f.At+f.Duration, now, now)
}

// place puts the frames that begin before a time after those already placed. With force, it
// places at least one.
func (q *audioQueue) place(before time.Duration, force bool) {
	used := 0
	for ; force || q.end < q.ticks(before); force = false {
		at := q.duration(q.end)
		for used < len(q.frames) && q.frames[used].At < at-audioTolerance {
			used++
		}
		f := q.silence
		q.stalled = used == len(q.frames)
		if !q.stalled && q.frames[used].At <= at+audioTolerance {
			f, q.flowed = q.frames[used], true
			used++
		} else if q.stalled || q.flowed {
			q.replaced(f.Duration)
		}
		q.placed = append(q.placed, cmaf.Sample{Duration: uint32(q.ticks(f.Duration)), Key: true, Data: f.Data})
		q.end += q.ticks(f.Duration)
	}
	q.frames = slices.Delete(q.frames, 0, used)
}

// take returns the placed frames as parts. Whole frames may exceed the part target where
// the video does not; unless all is set, a small remainder waits for the next part.
func (q *audioQueue) take(all bool) (parts []fragment) {
	for len(q.placed) > 0 && (all || len(parts) == 0 || q.duration(q.end-q.start) > maxAudioCarry) {
		n, length := 0, int64(0)
		for ; n < len(q.placed) && length+int64(q.placed[n].Duration) <= q.ticks(partTarget); n++ {
			length += int64(q.placed[n].Duration)
		}
		parts = append(parts, fragment{format: q.format, start: q.start, duration: q.duration(length), samples: q.placed[:n]})
		q.placed, q.start = q.placed[n:], q.start+length
	}
	return parts
}
