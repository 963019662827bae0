package session

import (
	"runtime"
	"slices"
	"time"
)

const (
	// slotTime is the interval between the sweeps of two adjacent slots.
	slotTime = 20 * time.Millisecond
	// sweepBatch is how many sessions are swept before yielding the processor, which
	// may also have packets to send.
	sweepBatch = 32
)

// wheel spreads sessions over the sweep period, so that sweeping thousands of them does
// not delay packets in one burst, and sweeping a few needs one wake-up. The cost of adding
// and removing does not depend on the number of sessions. The Table's lock guards it.
type wheel struct {
	slots  [][]*Session
	step   time.Duration // interval between two slots
	cursor int           // the next slot to sweep
	wake   chan struct{} // signaled when a slot gets its first session; capacity 1
}

// wheelPosition is the position of a session in a wheel.
type wheelPosition struct{ slot, index int }

// newWheel returns a wheel that visits each slot once in the given period.
func newWheel(every time.Duration) wheel {
	n := max(1, int(every/slotTime))
	return wheel{slots: make([][]*Session, n), step: every / time.Duration(n), wake: make(chan struct{}, 1)}
}

// add puts a session in the first slot with less than a batch, or else in the emptiest.
func (w *wheel) add(s *Session) {
	least := 0
	for i := range w.slots {
		if len(w.slots[i]) < sweepBatch {
			least = i
			break
		}
		if len(w.slots[i]) < len(w.slots[least]) {
			least = i
		}
	}
	s.position = wheelPosition{least, len(w.slots[least])}
	w.slots[least] = append(w.slots[least], s)
	if s.position.index == 0 {
		select {
		case w.wake <- struct{}{}:
		default:
		}
	}
}

// stepsToSession returns the number of steps until a slot with a session has been swept, or 0
// if the wheel is empty.
func (w *wheel) stepsToSession() int {
	for i := range w.slots {
		if len(w.slots[(w.cursor+i)%len(w.slots)]) > 0 {
			return i + 1
		}
	}
	return 0
}

// remove removes a session that is in the wheel.
func (w *wheel) remove(s *Session) {
	slot := w.slots[s.position.slot]
	last := len(slot) - 1
	moved := slot[last]
	slot[s.position.index], slot[last] = moved, nil
	moved.position = s.position
	w.slots[s.position.slot] = slot[:last]
}

// advance returns the slot at the cursor and moves the cursor forward.
func (w *wheel) advance() (slot int) {
	slot = w.cursor
	w.cursor = (w.cursor + 1) % len(w.slots)
	return slot
}

// nextBatch fills batch with the sessions of a slot below index from, and returns their
// number and the index to continue from. Iterating downwards misses no session despite
// concurrent removals, because remove fills the gap with the last session, which has
// already been visited.
func (w *wheel) nextBatch(slot, from int, batch []*Session) (n, next int) {
	sessions := w.slots[slot]
	from = min(from, len(sessions))
	next = max(0, from-len(batch))
	return copy(batch, sessions[next:from]), next
}

// sweep runs the periodic checks of all sessions on one goroutine, so that no session
// needs a timer. It sleeps through empty slots.
func (t *Table) sweep() {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	defer timer.Stop()
	started, done := time.Now(), int64(0)
	for {
		select {
		case <-t.quit:
			return
		case <-t.wheel.wake:
		case <-timer.C:
		}
		now := time.Now()
		due := int64(now.Sub(started) / t.wheel.step)
		// Catch up on the slots that have become due, but sweep none twice.
		for range min(due-done, int64(len(t.wheel.slots))) {
			t.sweepSlot(now)
		}
		done = due
		t.expireEnded(now)
		t.mux.ExpireRevoked(now)
		if next := t.nextSweep(started.Add(time.Duration(done) * t.wheel.step)); next.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(time.Until(next))
		}
	}
}

// nextSweep returns when the sweeper has work after the step at last, or the zero time if it
// has none.
func (t *Table) nextSweep(last time.Time) (next time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.wheel.stepsToSession(); n > 0 {
		next = last.Add(time.Duration(n) * t.wheel.step)
	}
	if len(t.order) == 0 {
		return next
	}
	expiry := t.ended[t.order[0]].at.Add(endedRetention)
	if soonest := last.Add(t.wheel.step); expiry.Before(soonest) {
		return soonest
	}
	if next.IsZero() || expiry.Before(next) {
		return expiry
	}
	return next
}

// sweepSlot sweeps the sessions in the next slot.
func (t *Table) sweepSlot(now time.Time) {
	t.mu.Lock()
	slot := t.wheel.advance()
	from := len(t.wheel.slots[slot])
	t.mu.Unlock()
	var batch [sweepBatch]*Session
	for from > 0 {
		var n int
		t.mu.Lock()
		n, from = t.wheel.nextBatch(slot, from, batch[:])
		t.mu.Unlock()
		for _, s := range batch[:n] {
			s.transport.Sweep(now)
			s.poll(now)
		}
		if from > 0 {
			runtime.Gosched()
		}
	}
}

// expireEnded removes up to expireBatch ended sessions that are older than
// endedRetention.
func (t *Table) expireEnded(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := 0
	for n < min(len(t.order), expireBatch) && now.Sub(t.ended[t.order[n]].at) >= endedRetention {
		delete(t.ended, t.order[n])
		n++
	}
	if n == 0 {
		return
	}
	t.order = slices.Delete(t.order, 0, n)
	if len(t.order) == 0 {
		t.order, t.ended = nil, make(map[string]endedSession) // maps never shrink
	}
}
