package mux

import (
	"sync/atomic"
	"time"
)

// busyAfter is how long the read loop may work without finding the socket empty before it
// counts as busy. It is enough for a keyframe of a few hundred packets.
const busyAfter = 2 * time.Millisecond

// readPeriod tracks how long the read loop has been working without a pause. Only that
// loop calls setActive.
type readPeriod struct {
	since     atomic.Int64 // Unix nanoseconds; 0 while the loop waits for a datagram
	hasPaused atomic.Bool  // the loop has found the socket empty
}

// setActive starts a period unless one is running, or ends it when the socket is empty.
func (p *readPeriod) setActive(active bool) {
	if !active {
		p.since.Store(0)
		p.hasPaused.Store(true)
	} else if p.since.Load() == 0 {
		p.since.Store(time.Now().UnixNano())
	}
}

func (p *readPeriod) isBusy(now time.Time) bool {
	since := p.since.Load()
	return since != 0 && now.UnixNano()-since > int64(busyAfter)
}

// isBacklog reports whether the loop is reading what has waited in the socket since before its start.
func (p *readPeriod) isBacklog() bool { return p.since.Load() != 0 && !p.hasPaused.Load() }
