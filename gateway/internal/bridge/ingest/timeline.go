package ingest

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

const (
	// origin is the time of a stream's first frame. Frames of the other track may be earlier.
	origin = time.Minute
	// maxStep is the largest step of a track's times that is not a jump.
	maxStep = time.Second
	// maxSkew is how far apart the tracks may begin and still be taken to share a clock.
	maxSkew = 15 * time.Second
	// minStep separates the frames around a jump.
	minStep = 20 * time.Millisecond
)

// timeline makes a stream's times start at origin, and closes their jumps. If both tracks jump,
// they get the same correction and so stay in sync. A pause in real time is not a jump.
type timeline struct {
	audio, video trackTimes
	began        time.Time // when reading began; may be zero
}

type trackTimes struct {
	offset  time.Duration // added to the encoder's times
	last    time.Duration // corrected DTS
	live    time.Duration // what the encoder had reached by then, judging by the least delayed frame
	arrived time.Time     // zero before the first frame
	// waited is how long the reader may have held the last frame. MPEG-TS and RTP complete
	// the first picture only with the second, so that both arrive together.
	waited time.Duration
}

// place corrects the times of a frame that arrives now.
func (l *timeline) place(f *bridge.Frame, now time.Time) {
	own, other := &l.audio, &l.video
	if f.Format.Video {
		own, other = other, own
	}
	switch {
	case !own.arrived.IsZero():
		own.follow(f.DTS, other, now)
	case other.arrived.IsZero():
		own.offset = origin - f.DTS
	default:
		live := other.live + now.Sub(other.arrived)
		own.offset = other.offset
		if (f.DTS + own.offset - live).Abs() > maxSkew {
			own.offset = live - f.DTS
		}
	}
	// With B-frames, the picture that ends a still has the decoding time of its start, however long ago.
	if f.PTS < f.DTS-maxSkew || f.PTS > max(f.DTS, own.live-own.offset)+maxSkew {
		f.PTS = f.DTS + time.Millisecond // with B-frames, DTS is the time of another picture, to which RTP would join it
	}
	own.waited = 0
	if f.Format.Video && own.arrived.IsZero() && !l.began.IsZero() {
		own.waited = min(now.Sub(l.began), maxSkew)
	}
	f.PTS, f.DTS = f.PTS+own.offset, f.DTS+own.offset
	own.last, own.arrived, own.live = f.DTS, now, max(own.live, f.DTS)
}

// follow chooses the offset for the track's next frame.
func (t *trackTimes) follow(dts time.Duration, other *trackTimes, now time.Time) {
	elapsed := now.Sub(t.arrived)
	t.live += elapsed - elapsed/200 // a little slow, to follow a slow encoder's clock
	expected := t.last + max(minStep, elapsed)
	continues := func(at time.Duration) bool {
		return at >= t.last-maxStep && at <= max(t.live+t.waited+maxStep, other.last)
	}
	own, shared := dts+t.offset, dts+other.offset
	switch {
	case !other.arrived.IsZero() && continues(shared) && (!continues(own) || (shared-t.last).Abs() < (own-t.last).Abs()-maxStep/2):
		t.offset = other.offset
	case !continues(own):
		t.offset = expected - dts
	}
}
