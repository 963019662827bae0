package load

import "time"

const (
	// maxSendBacklog is how long the sockets may have unsent data without a break. The
	// queue behind a keyframe lasts that long on a link that is about 85 % full.
	maxSendBacklog = time.Second
	// dropsSustained is how long drops must continue; a single burst is not a full link.
	dropsSustained = 500 * time.Millisecond
	// linkHold is how long the link counts as full after the last sign of it. It
	// bridges the time between keyframes.
	linkHold = 5 * time.Second
)

// link detects a full outgoing link. That does not depend on the CPU load: a slow
// link fills long before the processors are busy.
type link struct {
	full      Reason
	fullAt    time.Time // of the last sign
	firstDrop time.Time // since the last pause of linkHold
	lastDrop  time.Time
}

// observe updates the state with a sample. dropped is whether packets were dropped
// since the previous sample, and heavy whether their rate is above the limit.
func (l *link) observe(s Sample, dropped, heavy bool) {
	if dropped {
		if s.At.Sub(l.lastDrop) > linkHold {
			l.firstDrop = s.At
		}
		l.lastDrop = s.At
	}
	switch {
	case dropped && heavy && s.At.Sub(l.firstDrop) >= dropsSustained:
		l.full, l.fullAt = ReasonSendDrops, s.At
	case s.Backlog >= maxSendBacklog:
		if s.At.Sub(l.lastDrop) > linkHold || l.full == ReasonNone {
			l.full = ReasonSendQueue
		}
		l.fullAt = s.At
	case s.At.Sub(l.fullAt) > linkHold:
		l.full = ReasonNone
	}
}
