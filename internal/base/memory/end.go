package memory

import (
	"cmp"
	"slices"
	"time"
)

// overLimit chooses the entries that answer for what exceeds the limit, and how many of their bytes
// must end. No admitted work ends for clients that have not been admitted, which have limits of
// their own. A lagging audience has a tick to drop its queues, and then ends first, as does one
// that has grown, and clients that do not read their events. l.mu is held.
func (l *Ledger) overLimit(entries []entry) (held []entry, goal int64) {
	largest, held := largestCaller(slices.Clone(entries))
	if l.IsNegligible(largest.load) {
		largest = caller{}
		held = ofLargestUse(entries)
	}
	excess := -l.limit.Load()
	for _, e := range entries {
		excess += e.load
	}
	if slices.ContainsFunc(held, func(e entry) bool { return e.use.isAdmitted() }) {
		excess -= l.unadmitted.Load()
	}
	lagging := l.lagging(entries, largest)
	if len(lagging) > 0 && !l.fullSince.IsZero() && time.Since(l.fullSince) >= tickInterval {
		return lagging, excess
	}
	for _, e := range lagging {
		excess -= e.sum(Queues)
	}
	if grown := l.overgrown(entries, largest, excess); len(grown) > 0 {
		return grown, excess
	}
	if unread := l.notReading(entries, largest); len(unread) > 0 && l.isFull() {
		return unread, excess
	}
	var size int64
	for _, e := range held {
		size += e.load
	}
	return held, min(excess, size/4+1)
}

// underPressure chooses a quarter of the largest caller, unless that is too small to blame. l.mu is held.
func (l *Ledger) underPressure(entries []entry) (held []entry, goal int64) {
	largest, held := largestCaller(entries)
	if l.IsNegligible(largest.load) {
		return nil, 0
	}
	return held, largest.load/4 + 1
}

// end ends the largest of the entries that choose returns, until they add up to its goal. It
// reports whether it has ended any.
func (l *Ledger) end(choose func(running []entry) (held []entry, goal int64)) bool {
	l.mu.Lock()
	held, left := choose(slices.DeleteFunc(l.entries(), func(e entry) bool { return e.ended }))
	slices.SortFunc(held, func(a, b entry) int { return byLoad(b, a) })
	var ends []func()
	var room string
	var callerBytes int64
	for _, e := range held {
		callerBytes += e.load
		if left <= 0 {
			continue
		}
		for p := range e.withParts() {
			if p.onEnd != nil {
				ends, e.ended = append(ends, p.onEnd), true
			}
		}
		if e.ended {
			left, room = left-e.load, cmp.Or(room, e.owner.Room)
			l.ended++
		}
	}
	l.mu.Unlock()
	if len(ends) == 0 {
		return false
	}
	l.cfg.Log.Warn("memory is used up: ending work of the client that uses the most", "room", room, "caller_bytes", callerBytes, "limit", l.limit.Load())
	for _, end := range ends {
		end()
	}
	return true
}

// measure is the last resort against memory that no account explains. The largest caller gives
// way as if the ledger were short, and loses sessions if the pressure stays critical.
func (l *Ledger) measure() {
	if l.cfg.Measure == nil {
		return
	}
	pressure := l.cfg.Measure()
	l.mu.Lock()
	lasting := l.pressure == Critical && pressure == Critical
	l.pressure = pressure
	l.mu.Unlock()
	if lasting {
		l.end(l.underPressure)
	}
}
