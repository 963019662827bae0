package ingest

import "time"

const (
	// maxDelay is how late frames may be before they count as a backlog. It is also how far video
	// may be ahead of the clock.
	maxDelay = time.Second
	// minCatchUp is how much a backlog must shrink from one report to the next.
	minCatchUp = 20 * time.Millisecond
)

// streamClock ties a stream's times to real time. Outputs add or drop audio whenever it moves, so it
// follows neither a backlog that is shrinking, nor video that runs ahead of its audio.
//
// Each field is a moment at which the stream's time was 0.
type streamClock struct {
	zero         time.Time // as last reported
	audio, video time.Time // by the least delayed frame since then; zero without one
	backlog      time.Time // by the frames before that report, if it ignored them
}

// observe takes a frame that arrives now.
func (c *streamClock) observe(isVideo bool, at time.Duration, now time.Time) {
	if isVideo {
		c.video = earliest(c.video, now.Add(-at))
	} else {
		c.audio = earliest(c.audio, now.Add(-at))
	}
}

// report returns the stream's time. A frame must have been observed since the last call.
func (c *streamClock) report(now time.Time) time.Duration {
	zero := earliest(c.audio, c.video)
	switch {
	case c.zero.IsZero():
		*c = streamClock{zero: zero}
	case zero.Sub(c.zero) > maxDelay && (c.backlog.IsZero() || c.backlog.Sub(zero) >= minCatchUp):
		*c = streamClock{zero: c.zero, backlog: zero}
	case zero.Before(c.zero) && !c.audio.IsZero() && c.audio.Sub(zero) <= maxDelay:
		*c = streamClock{zero: earliest(c.zero, c.audio)}
	default:
		*c = streamClock{zero: zero}
	}
	return now.Sub(c.zero)
}

// earliest ignores a zero time.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
