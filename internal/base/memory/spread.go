package memory

import (
	"cmp"
	"slices"
	"time"
)

// Memory that is spread over many small callers fills the ledger although none of them is the
// largest. So the caches and queues of all callers shrink before any work ends.

// minUnread is the size in bytes beyond which a client's account for Events holds unread events.
const minUnread = 8 << 10

// IsNegligible reports whether size bytes are too few to explain a shortage, or to relieve one.
func (l *Ledger) IsNegligible(size int64) bool { return size < l.limit.Load()/32 }

// holding is an account or part that can shrink, with its size at the time of a ranking.
type holding struct {
	*Account
	bytes int64
}

// shrinkable returns the caches and queues of all but the largest caller, in the order in which they
// shrink: the largest of the use that holds the most comes first, and queues come last, because
// they lose media. HTTP has its own rule. l.mu is held.
func (l *Ledger) shrinkable(entries []entry) (caches, queues []holding) {
	var byUse [uses]int64
	for _, e := range entries {
		if e.ended || l.largest.includes(e.owner) {
			continue
		}
		for p := range e.withParts() {
			switch size := p.Size(); {
			case size == 0 || !p.use.isAdmitted():
			case p.use == Queues:
				queues = append(queues, holding{p, size})
			case p.onShrink != nil:
				caches = append(caches, holding{p, size})
				byUse[p.use] += size
			}
		}
	}
	order := func(a, b holding) int {
		return cmp.Or(cmp.Compare(byUse[b.use], byUse[a.use]), cmp.Compare(b.bytes, a.bytes))
	}
	slices.SortFunc(caches, order)
	slices.SortFunc(queues, order)
	return caches, queues
}

func sumHoldings(holdings []holding) (size int64) {
	for _, h := range holdings {
		size += h.bytes
	}
	return size
}

// shrinkWhile shrinks holdings in order for as long as isNeeded holds, and leaves a negligible rest
// alone. isNeeded receives the bytes of the queues that have been told to shrink and have yet to.
// shrinkWhile reports whether the need remains. l.mu is not held.
func (l *Ledger) shrinkWhile(holdings []holding, isNeeded func(dropping int64) bool) bool {
	var dropping int64
	rest := sumHoldings(holdings)
	for _, h := range holdings {
		if !isNeeded(dropping) {
			return false
		}
		if l.IsNegligible(rest) {
			break
		}
		l.mu.Lock()
		shrinks := l.shrink([]*Account{h.Account})
		l.mu.Unlock()
		for _, shrink := range shrinks {
			shrink()
		}
		rest -= h.bytes
		if h.use == Queues {
			dropping += h.Size()
		}
	}
	return isNeeded(dropping)
}

// exceeds returns the condition under which admitted work has to end, for shrinkWhile. It leaves out
// the work that has ended already. A queue is dropped only at its next packet, so for one tick it
// also leaves out the queues that have to shrink, up to an eighth of the limit. l.mu is held.
func (l *Ledger) exceeds(entries []entry, shrinking []*Account) func(dropping int64) bool {
	var ended, maxDropping int64
	for _, e := range entries {
		if e.ended && e.use.isAdmitted() {
			ended += e.load
		}
	}
	limit, queued := l.limit.Load(), sumQueues(shrinking)
	if l.fullSince.IsZero() || time.Since(l.fullSince) < tickInterval {
		maxDropping = limit / 8
	}
	return func(dropping int64) bool {
		return l.load()-l.unadmitted.Load()-ended-min(queued+dropping, maxDropping) > limit
	}
}

// notReading returns the clients that do not read their events, if they hold a tenth of the limit.
// It leaves out those of the largest caller. Ledger.mu is held.
func (l *Ledger) notReading(entries []entry, largest caller) (held []entry) {
	var size int64
	for _, e := range entries {
		hasUnread := e.use == Events && e.load > minUnread
		if hasUnread && e.canEnd() && !largest.includes(e.owner) {
			held = append(held, e)
			size += e.load
		}
	}
	if size <= l.limit.Load()/10 {
		return nil
	}
	return held
}

// ofLargestUse returns the entries that can end and hold memory for the use of which they hold the
// most. The load of each is its bytes for that use. Ledger.mu is held.
func ofLargestUse(entries []entry) (held []entry) {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return !e.canEnd() })
	var byUse [uses]int64
	for _, e := range entries {
		for p := range e.withParts() {
			byUse[p.use] += p.Size()
		}
	}
	use := Use(slices.Index(byUse[:], slices.Max(byUse[:])))
	for _, e := range entries {
		if size := e.sum(use); size > 0 {
			held = append(held, entry{e.Account, size})
		}
	}
	return held
}
