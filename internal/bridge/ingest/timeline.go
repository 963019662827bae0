package ingest

import (
	"time"

	"github.com/sluicemedia/sluice/internal/bridge"
)

const (
	// origin is the time of a stream's first frame. Frames of the other track may be earlier.
	origin = time.Minute
	// maxStep is the largest step of a track's times that is not a jump.
	maxStep = time.Second
	// maxSkew is how far apart the tracks may begin and still be taken to share a clock.
	maxSkew = 5 * time.Second
	// minStep separates the frames around a jump.
	minStep = 20 * time.Millisecond
)

// timeline makes a stream's times start at origin, and closes their jumps. If both tracks jump,
// they get the same correction and so stay in sync. A pause in real time is not a jump.
type timeline struct {
	audio, video trackTimes
	// live is the time that the encoder had reached at the instant at, by the least delayed frame.
	live time.Duration
	at   time.Time
}

type trackTimes struct {
	offset  time.Duration // added to the encoder's times
	last    time.Duration // corrected DTS
	arrived time.Time     // zero before the first frame
}

// place corrects the times of a frame that arrives now.
func (l *timeline) place(f *bridge.Frame, now time.Time) {
	own, other := &l.audio, &l.video
	if f.Format.Video {
		own, other = other, own
	}
	if l.at.IsZero() {
		own.offset, own.last, own.arrived = origin-f.DTS, origin, now
		l.live, l.at = origin, now
	}
	elapsed := now.Sub(l.at)
	l.live, l.at = l.live+elapsed-elapsed/200, now // a little slow, to follow a slow encoder's clock
	continues := func(offset time.Duration) bool {
		return f.DTS+offset >= own.last-maxStep && f.DTS+offset <= l.live+maxStep
	}
	switch {
	case own.arrived.IsZero():
		if own.offset = other.offset; (f.DTS + own.offset - l.live).Abs() > maxSkew {
			own.offset = l.live - f.DTS
		}
	case continues(own.offset):
	case !other.arrived.IsZero() && continues(other.offset):
		own.offset = other.offset
	default:
		own.offset = own.last + max(minStep, now.Sub(own.arrived)) - f.DTS
	}
	if (f.PTS - f.DTS).Abs() > maxSkew {
		f.PTS = f.DTS
	}
	f.PTS, f.DTS = f.PTS+own.offset, f.DTS+own.offset
	own.last, own.arrived, l.live = f.DTS, now, max(l.live, f.DTS)
}

// ticks converts a time to a clock of the given rate in Hz.
func ticks(t time.Duration, rate int64) int64 {
	return int64(t/time.Second)*rate + (int64(t%time.Second)*rate+int64(time.Second/2))/int64(time.Second)
}
