package transcode

import (
	"slices"
	"sort"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

const (
	ticksPerMilli = 90 // of RTP video
	// origin is the time of a job's first frame in milliseconds. It leaves room for frames
	// that are shown before it.
	origin = 10_000
	// Larger steps than these, in milliseconds, are jumps of the publisher's clock.
	maxStepBack, maxStepAhead = 5_000, 3_600_000
	// decoderDelay is how many frames a healthy decoder may hold while no more arrive.
	decoderDelay = 4
	// maxReorder is how far H264 and H265 may move a frame.
	maxReorder = 16
)

// stamp is what a rung's frame inherits from the source's.
type stamp struct {
	millis    int64 // as given to the encoder
	timestamp uint32
	key       bool
	rotation  int // clockwise, in degrees
	arrived   time.Time
}

// timeline converts the source's RTP timestamps to the encoder's milliseconds and back.
// It also knows which frames the encoder has not returned yet.
type timeline struct {
	origin  int64 // see the constant
	bFrames bool  // the source is known to reorder frames

	started  bool
	offset   int64 // from RTP ticks to the encoder's time, in ticks
	newest   int64 // the highest time given to the encoder
	backward bool  // timestamps have gone back, so they are presentation times
	rungs    []rungTimeline
}

type rungTimeline struct {
	pending []stamp // sorted by millis
	last    stamp   // the one taken last
	started bool    // last is valid
	extra   int     // frames since then that had no stamp
}

// convert returns the stamp of the next input frame.
func (t *timeline) convert(f frameio.Frame) stamp {
	ms := (f.Time + t.offset) / ticksPerMilli
	switch {
	case !t.started:
		ms, t.started = t.origin, true
		t.offset = ms*ticksPerMilli - f.Time
	case ms < t.newest-maxStepBack || ms > t.newest+maxStepAhead:
		ms = t.newest + 1
		t.offset = ms*ticksPerMilli - f.Time
	case ms == t.newest:
		ms++
	case ms < t.newest:
		t.backward = true
	}
	t.newest = max(t.newest, ms)
	return stamp{millis: ms, timestamp: uint32(f.Time), key: f.Key, rotation: f.Rotation, arrived: f.Arrived}
}

// expect records that each rung is to get a frame for s.
func (t *timeline) expect(s stamp) {
	for i := range t.rungs {
		r := &t.rungs[i]
		r.pending = slices.Insert(r.pending, r.countUntil(s.millis), s)
	}
}

// countUntil returns the number of pending frames up to and including a time.
func (r *rungTimeline) countUntil(ms int64) int {
	return sort.Search(len(r.pending), func(i int) bool { return r.pending[i].millis > ms })
}

// take returns the stamp for an output frame, and forgets earlier frames, which the
// decoder has skipped.
//
// Some publishers stamp B-frames in decoding order. The times of the output are then
// shuffled or repeated, but the frames are in the right order, so they get the input's
// stamps in turn.
func (t *timeline) take(rung int, p frameio.Packet) stamp {
	r := &t.rungs[rung]
	skip, early := r.countUntil(p.Millis)-1, false
	if t.bFrames && !t.backward {
		skip, early = r.align(skip, p.Key)
	}
	r.pending = r.pending[max(0, skip):]
	if early || len(r.pending) == 0 {
		r.extra++ // it cannot be dropped, because later frames depend on it
		r.last.key = false
		r.last.timestamp++
		return r.last
	}
	r.last, r.pending, r.extra, r.started = r.pending[0], r.pending[1:], 0, true
	return r.last
}

// align corrects the drift of frames that take their stamps in turn: a keyframe of the
// source must get its own. at is the index that the frame's time suggests. align returns
// the number of stamps to skip, or that the frame has come before its turn.
func (r *rungTimeline) align(at int, key bool) (skip int, early bool) {
	near := r.pending[:min(len(r.pending), at+1+decoderDelay)]
	switch next := slices.IndexFunc(near, func(s stamp) bool { return s.key }); {
	case !r.started: // a job begins with a keyframe anywhere
	case key && next >= max(0, at-decoderDelay):
		return next, false
	case next == 0 && r.extra < decoderDelay:
		return 0, true
	}
	return at - maxReorder, false
}

// lag returns how long the slowest rung has been waiting for the encoder, or 0 if only
// frames that a decoder may hold are pending.
func (t *timeline) lag(now time.Time) (lag time.Duration) {
	for _, r := range t.rungs {
		if len(r.pending) > decoderDelay {
			lag = max(lag, now.Sub(r.pending[decoderDelay].arrived), time.Nanosecond)
		}
	}
	return lag
}
