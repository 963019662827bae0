package transcode

import "time"

// repeatWindow is the time within which a second overflow of the queue sheds a rung.
const repeatWindow = time.Minute

// monitor notices when an encoder stalls or falls behind.
type monitor struct {
	grace    time.Duration // extends the stall timeout until the first output
	waiting  time.Time     // since when output has been due; zero if none is
	dropping bool          // until the next keyframe
	working  bool          // there has been output since the last overflow
}

func (m *monitor) onOutput() { m.grace, m.waiting, m.working = 0, time.Time{}, true }

// isStalled is called for each input frame. It reports whether output has been due for
// longer than timeout. A muted or still source is no stall, because nothing is due.
func (m *monitor) isStalled(lag, timeout time.Duration, now time.Time) bool {
	if lag == 0 || m.waiting.IsZero() {
		m.waiting = now
	}
	return now.Sub(m.waiting) >= timeout+m.grace
}

// admit reports whether to queue a frame, and whether it is the first that a working
// encoder misses. After a drop, only a keyframe can be decoded.
func (m *monitor) admit(key, behind bool) (admitted, overflow bool) {
	if behind && !m.dropping {
		overflow, m.working = m.working, false
	}
	m.dropping = behind || m.dropping && !key
	return !m.dropping, overflow
}
