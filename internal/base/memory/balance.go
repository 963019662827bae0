package memory

import (
	"cmp"
	"context"
	"slices"
	"time"
)

const (
	// tickInterval is how often the process is measured and allowances recover.
	tickInterval = time.Second
	// limitsTicks is the number of ticks between two readings of the limits.
	limitsTicks = 5
	// minRecovered is the allowance in bytes from which doubling begins.
	minRecovered = 1 << 20
)

// Run makes the largest caller give way whenever memory is short, until ctx is done.
func (l *Ledger) Run(ctx context.Context) {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	var again <-chan time.Time // nil unless memory is short
	for ticks := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-again:
		case <-ticker.C:
			ticks++
			if ticks%limitsTicks == 0 {
				l.readLimits()
			}
			l.measure()
			l.recover()
		}
		wasShort := again != nil
		again = nil
		if pause, room := l.balance(); pause > 0 {
			again = time.After(pause)
			if !wasShort {
				l.cfg.Log.Debug("memory is short", "largest_room", room, "bytes", l.load(), "limit", l.limit.Load())
			}
		}
	}
}

// balance takes one step against a shortage. It returns the time until the next step, or 0 if
// memory is not short, and the room of the largest account that gives way.
func (l *Ledger) balance() (pause time.Duration, room string) {
	l.mu.Lock()
	l.fullSince = trueSince(l.isFull(), l.fullSince)
	l.overSince = trueSince(l.load() > l.limit.Load(), l.overSince)
	if !l.isShort() {
		l.uncrowded = nil
		l.wakeAt.Store(l.shortAt())
		l.mu.Unlock()
		return 0, ""
	}
	entries := l.entries()
	if l.load() <= l.crowdedAt() || l.uncrowded == nil {
		l.uncrowded = sumAudiences(entries, Sessions, Queues)
	}
	held := l.rank(slices.Clone(entries))
	if len(held) > 0 {
		room = slices.MaxFunc(held, byLoad).owner.Room
	}
	caches, queues := l.shrinkable(entries)
	spread := l.load() > l.shortAt() && sumHoldings(caches) > l.largest.load
	shrinking := queuesOf(l.lagging(entries, l.largest))
	for _, e := range held {
		if e.use != HTTP || !spread { // no request is evicted for larger caches
			shrinking = slices.AppendSeq(shrinking, e.withParts())
		}
	}
	if l.load()-l.aboutToBeDropped(shrinking) > l.limit.Load() {
		shrinking = append(shrinking, l.httpAccounts()...)
	}
	limit, critical := l.limit.Load(), l.pressure == Critical
	over := l.load() > limit
	shrinks := l.shrink(shrinking)
	pause = l.rankingInterval()
	l.mu.Unlock()
	for _, shrink := range shrinks {
		shrink()
	}
	switch {
	case over:
		l.makeRoom(slices.Concat(caches, queues), entries, shrinking)
	case spread: // the margin keeps the next charge from making memory short again
		l.shrinkWhile(caches, func(int64) bool { return l.load() > l.shortAt()-limit/32 })
	}
	if critical { // measure ends work if this is not enough
		l.shrinkWhile(slices.Concat(caches, queues), func(int64) bool { return true })
	}
	// Ended work may take a moment to free its memory, and must not keep waking Run meanwhile.
	l.wakeAt.Store(max(limit, l.load()+limit/32))
	return pause, room
}

// makeRoom brings the load within the limit. It ends admitted work only if shrinking others is not
// enough. The accounts in shrinking have lost their allowances already. l.mu is not held.
func (l *Ledger) makeRoom(others []holding, entries []entry, shrinking []*Account) {
	l.mu.Lock()
	exceeds := l.exceeds(entries, shrinking)
	l.mu.Unlock()
	mustEnd := l.shrinkWhile(others, exceeds)
	choose := func(running []entry) (held []entry, goal int64) {
		held, goal = l.overLimit(running)
		return slices.DeleteFunc(held, func(e entry) bool { return e.use.isAdmitted() && !mustEnd }), goal
	}
	for l.load() > l.limit.Load() {
		if !l.end(choose) {
			return
		}
	}
}

// trueSince returns when a condition became true, or zero if it is false. previous is the last result.
func trueSince(condition bool, previous time.Time) time.Time {
	if !condition {
		return time.Time{}
	}
	return cmp.Or(previous, time.Now())
}

// aboutToBeDropped returns the bytes of the queues among accounts that have to shrink. A queue is
// dropped only at its next packet, so it has a tick before others give way for it. l.mu is held.
func (l *Ledger) aboutToBeDropped(shrinking []*Account) int64 {
	if !l.overSince.IsZero() && time.Since(l.overSince) >= tickInterval {
		return 0
	}
	return sumQueues(shrinking)
}

// sumQueues returns the bytes of the queues among accounts.
func sumQueues(accounts []*Account) (size int64) {
	for _, a := range accounts {
		if a.use == Queues {
			size += a.Size()
		}
	}
	return size
}

func byLoad(a, b entry) int { return cmp.Compare(a.load, b.load) }

// isShort reports whether the largest caller has to give way. l.mu is held.
func (l *Ledger) isShort() bool { return l.load() > l.shortAt() || l.pressure >= High }

// rankingInterval returns how long a ranking is used, which keeps its cost at a few percent of a
// core. l.mu is held.
func (l *Ledger) rankingInterval() time.Duration {
	return 50*time.Millisecond + time.Duration(l.count)*40*time.Microsecond
}

// entries returns all accounts. l.mu is held.
func (l *Ledger) entries() []entry {
	entries := make([]entry, 0, l.count)
	for _, room := range l.rooms {
		attribute(room)
		for a := range room {
			entries = append(entries, entry{a, a.load()})
		}
	}
	return entries
}

// httpAccounts returns the accounts of HTTP, which belong to no room. l.mu is held.
func (l *Ledger) httpAccounts() (accounts []*Account) {
	for a := range l.rooms[""] {
		if a.use == HTTP {
			accounts = append(accounts, a)
		}
	}
	return accounts
}

// rank sets l.largest and returns its accounts. It reorders entries. l.mu is held.
func (l *Ledger) rank(entries []entry) (held []entry) {
	l.audiences = sumAudiences(entries, Sessions)
	l.largest, held = largestCaller(entries)
	l.ranked = time.Now()
	if l.IsNegligible(l.largest.load) {
		l.largest, held = caller{}, nil
	}
	return held
}

// check returns ErrShort if the owner of an account may not start new work. l.mu is held.
func (l *Ledger) check(a *Account) error {
	if !l.isShort() {
		return nil
	}
	if time.Since(l.ranked) >= l.rankingInterval() {
		l.rank(l.entries())
	}
	// A node that is filled by many small callers is simply full. None is ended for a newcomer.
	limit := l.limit.Load()
	full := l.load() > limit/10*9 && l.largest.load < limit/8
	// Nor may an audience grow until the largest caller's sessions end.
	crowds := l.load() > l.crowdedAt() && l.inLargeAudience(a.owner, l.audiences)
	if full || crowds || l.largest.includes(a.owner) {
		l.refused++
		return ErrShort
	}
	return nil
}

// shrink halves the allowances of accounts, or withdraws them if the ledger is full. It returns the
// callbacks to run. l.mu is held.
func (l *Ledger) shrink(accounts []*Account) (shrinks []func()) {
	full := l.load() > l.limit.Load() || l.pressure == Critical
	for _, a := range accounts {
		allowance := min(a.allowance.Load(), a.Size()) / 2
		if full {
			allowance = 0
		}
		a.allowance.Store(allowance)
		l.limited[a] = struct{}{}
		if a.onShrink != nil && a.Size() > allowance {
			shrinks = append(shrinks, a.onShrink)
		}
	}
	return shrinks
}

// recover doubles the allowances of all but a caller that still has to give way.
func (l *Ledger) recover() {
	l.mu.Lock()
	defer l.mu.Unlock()
	short := l.isShort()
	for a := range l.limited {
		if short && l.largest.includes(a.root.owner) {
			continue
		}
		allowance := max(2*a.allowance.Load(), minRecovered)
		if allowance > l.limit.Load() {
			allowance = unlimited
			delete(l.limited, a)
		}
		a.allowance.Store(allowance)
	}
}
