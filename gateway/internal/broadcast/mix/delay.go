package mix

import (
	"slices"
	"time"
)

const (
	// jitterMargin is how much later than usual a frame may be decoded and still be on time.
	jitterMargin = 150 * time.Millisecond
	// maxLateness limits how long a source's other track waits for a late one.
	maxLateness = time.Second
	// maxWait limits the time from decoding to playout while the lateness is not yet known.
	maxWait = maxLateness + 2*jitterMargin
	// delayStep is the smallest change of a delay, because each change is audible.
	delayStep = 60 * time.Millisecond

	latenessWindow  = 500 * time.Millisecond
	latenessSamples = 256 // in a window, at most
)

// playoutDelay is the time from the capture of a source's media to its place in the mix.
// Audio and video share it, which keeps them in sync, unless they are more than maxLateness
// apart. Each source has its own, so a slow one does not delay the others. It can be negative,
// because capture times come from the publisher's reports: ffmpeg sends ahead of its own.
type playoutDelay struct {
	tracks  [2]lateness      // by kind
	allowed [2]time.Duration // the lateness that each delay allows for
}

// Kinds of tracks.
const (
	audioKind = iota
	videoKind
)

// schedule notes that media has been decoded now, and returns when it is due.
func (d *playoutDelay) schedule(kind int, captured, now time.Duration) time.Duration {
	d.tracks[kind].observe(now-captured, now)
	wanted := [2]time.Duration{d.wanted(audioKind, videoKind), d.wanted(videoKind, audioKind)}
	if (wanted[kind] - d.allowed[kind]).Abs() >= delayStep {
		d.allowed = wanted
	}
	return min(captured+d.allowed[kind]+jitterMargin, now+maxWait)
}

// wanted returns the lateness that a track should allow for.
func (d *playoutDelay) wanted(kind, otherKind int) time.Duration {
	own, other := &d.tracks[kind], &d.tracks[otherKind]
	switch {
	case own.isKnown() && other.isKnown():
		return min(max(own.usual, other.usual), own.usual+maxLateness)
	case own.isKnown():
		return own.usual
	case other.isKnown():
		return other.usual
	}
	return 0
}

// lateness estimates the usual time from capture to the end of decoding. That is the smaller
// of the medians of the last two windows, so the burst after a stall does not count.
type lateness struct {
	usual   time.Duration
	median  time.Duration // of the previous window
	began   time.Duration // the current window
	samples []time.Duration
	windows int // that have ended
}

func (l *lateness) isKnown() bool { return l.windows >= 2 }

func (l *lateness) observe(late, now time.Duration) {
	if n := len(l.samples); n > 0 && now-l.began >= latenessWindow {
		slices.Sort(l.samples)
		l.usual, l.median, l.samples = min(l.median, l.samples[n/2]), l.samples[n/2], l.samples[:0]
		l.windows++
	}
	if len(l.samples) == 0 {
		l.began = now
	}
	if len(l.samples) < latenessSamples {
		l.samples = append(l.samples, late)
	}
}
