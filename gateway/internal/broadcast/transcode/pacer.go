package transcode

import "time"

// While a job catches up, frames leave at no more than catchUpSpeed times their rate, with
// pauses of at most maxPause.
const (
	catchUpSpeed = 2
	maxPause     = 50 * time.Millisecond
)

// pacer spreads a rung's first frames, which the encoder returns in a burst if it has
// started late. A burst would look like congestion on the viewers' links.
type pacer struct {
	millis int64     // of the previous frame
	due    time.Time // when it left
	done   bool
}

// delay returns how long to hold the next frame. Once the job has caught up and a frame
// is not early, no frame is held again.
func (p *pacer) delay(millis int64, caughtUp bool, now time.Time) time.Duration {
	if p.done {
		return 0
	}
	pause := min(time.Duration(millis-p.millis)*time.Millisecond/catchUpSpeed, maxPause)
	delay := max(0, p.due.Add(pause).Sub(now))
	p.millis, p.due, p.done = millis, now.Add(delay), caughtUp && delay == 0 && !p.due.IsZero()
	return delay
}
