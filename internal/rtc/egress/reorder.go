package egress

import "time"

const (
	// Less reordering than minReordering is ignored, and more counts as maxReordering.
	minReordering, maxReordering = 5 * time.Millisecond, 500 * time.Millisecond
	// reorderingDecay is how many times its own length a measurement takes to fade.
	reorderingDecay = 50
)

// reordering measures by how much packets overtake each other. A queue keeps their order, so
// that much variation of the delay is no sign of congestion.
type reordering struct {
	depth time.Duration
	at    time.Duration // of the last update
}

// update adds the arrival times of a report.
func (r *reordering) update(f *transportFeedback, now time.Duration) {
	r.depth, r.at = max(0, r.depth-(now-r.at)/reorderingDecay), now
	previous, latest := -time.Hour, -time.Hour
	var depth time.Duration
	var overtaken int
	f.each(func(uint16, int) {}, func(_ uint16, arrival time.Duration) {
		if previous-arrival >= minReordering {
			overtaken++
		}
		previous, latest = arrival, max(latest, arrival)
		depth = max(depth, latest-arrival)
	})
	if overtaken > 1 { // a single late packet says nothing about the others
		r.depth = max(r.depth, min(depth, maxReordering))
	}
}

// jitter returns the recent depth, or 0 if the link keeps the order.
func (r *reordering) jitter() time.Duration {
	if r.depth < minReordering {
		return 0
	}
	return r.depth
}

// settle returns how many packets that were sent before a time are still missing. It counts
// each packet once, and adds it to the loss history.
func (l *sendLog) settle(before time.Duration) (lost int) {
	l.losses.decay(l.latest)
	for ; l.unsettled > 0; l.unsettled-- {
		e := l.entry(l.next - uint16(l.unsettled))
		if at := l.sentAt(e); at > before || at == before && e.status == unreported {
			break
		}
		if e.status != unreported {
			l.losses.add(e.status == missing, e.isFEC)
		}
		if e.status == missing && !e.isFEC {
			lost++
		}
	}
	return lost
}
