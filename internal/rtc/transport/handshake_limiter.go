package transport

import (
	"net"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

const (
	// maxHandshakes limits the concurrent handshakes, each of which uses about 40 KiB.
	// A handshake mostly waits for the viewer's round trip, so a burst of distant
	// viewers needs a high limit.
	maxHandshakes = 256
	// evictAfter is the age at which a handshake may be aborted to make room for
	// waiting viewers.
	evictAfter = 2 * time.Second
)

// handshakeLimiter schedules viewers' DTLS handshakes. It limits two resources: memory,
// with a slot held for the whole handshake, and CPU, with a turn held for the roughly
// 0.1 ms that each datagram takes. Without turns, many runnable handshakes would delay
// the packet path in the Go scheduler.
//
// Running handshakes get turns before waiting viewers do, which keeps the number of
// running handshakes low. Both queues are first in, first out.
type handshakeLimiter struct {
	evictAfter time.Duration

	mu      sync.Mutex   // guards the fields below and every turn; no other lock is taken under it
	turns   int          // free turns
	slots   int          // free slots; never negative
	ready   []*turn      // running handshakes that wait for a turn
	waiting []*Viewer    // viewers that wait to start
	running []*handshake // in order of start, without evicted handshakes
}

// newHandshakeLimiter returns a limiter that lets handshakes use half of the
// processors.
func newHandshakeLimiter(slots int) *handshakeLimiter {
	return &handshakeLimiter{evictAfter: evictAfter, turns: max(1, runtime.GOMAXPROCS(0)/2), slots: slots}
}

// tryAcquire takes a turn and a slot for v and reports whether both were free. If not,
// it queues v and calls v.admit once they are.
func (l *handshakeLimiter) tryAcquire(v *Viewer) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.turns > 0 && l.slots > 0 {
		l.turns--
		l.slots--
		return true
	}
	l.waiting = append(l.waiting, v)
	l.evictStuckLocked()
	return false
}

// evictStuck is called when a queued viewer shows that it is still waiting. See
// evictStuckLocked.
func (l *handshakeLimiter) evictStuck() {
	l.mu.Lock()
	l.evictStuckLocked()
	l.mu.Unlock()
}

// dequeue removes a viewer from the queue.
func (l *handshakeLimiter) dequeue(v *Viewer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = slices.DeleteFunc(l.waiting, func(o *Viewer) bool { return o == v })
}

// evictStuckLocked aborts the oldest handshake if no slot is free and the handshake is
// older than l.evictAfter. Its viewer has disappeared or is malicious. The caller holds
// l.mu.
func (l *handshakeLimiter) evictStuckLocked() {
	if l.slots > 0 || len(l.running) == 0 || time.Since(l.running[0].started) < l.evictAfter {
		return
	}
	hs := l.running[0]
	l.running = slices.Delete(l.running, 0, 1)
	hs.evicted.Store(true)
	hs.cancel()
}

// register records a handshake that has acquired a slot and a turn.
func (l *handshakeLimiter) register(hs *handshake) {
	l.mu.Lock()
	defer l.mu.Unlock()
	hs.turn.limiter, hs.turn.held = l, true
	l.running = append(l.running, hs)
}

// release frees the slot and turn of a handshake that has succeeded or failed.
func (l *handshakeLimiter) release(hs *handshake) {
	l.mu.Lock()
	hs.turn.releaseLocked()
	hs.turn.finished = true
	if i := slices.Index(l.running, hs); i >= 0 {
		l.running = slices.Delete(l.running, i, i+1)
	}
	l.slots++
	l.mu.Unlock()
	l.advance()
}

// advance assigns free turns to waiting handshakes and viewers. The caller must hold no
// lock.
func (l *handshakeLimiter) advance() {
	for {
		v := l.next()
		if v == nil || v.admit() {
			return // an admitted viewer calls advance when it yields its turn
		}
		l.mu.Lock() // the viewer was closed while it waited
		l.turns++
		l.slots++
		l.mu.Unlock()
	}
}

// next grants free turns to running handshakes. If a turn and a slot remain, it takes
// them for the first queued viewer and returns that viewer.
func (l *handshakeLimiter) next() *Viewer {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.turns > 0 && len(l.ready) > 0 {
		t := l.ready[0]
		l.ready = slices.Delete(l.ready, 0, 1)
		l.turns--
		t.held, t.queued = true, false
		t.granted <- struct{}{} // never blocks: there is one grant per request
	}
	if l.turns == 0 || l.slots == 0 || len(l.waiting) == 0 {
		return nil
	}
	v := l.waiting[0]
	l.waiting = slices.Delete(l.waiting, 0, 1)
	l.turns--
	l.slots--
	return v
}

// counts returns the number of running handshakes and of queued viewers.
func (l *handshakeLimiter) counts() (running, waiting int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.running), len(l.waiting)
}

// turn is one handshake's permission to use the CPU.
type turn struct {
	limiter  *handshakeLimiter
	granted  chan struct{} // capacity 1
	held     bool
	queued   bool
	finished bool // the handshake has ended
}

// yield releases the turn until the next datagram.
func (t *turn) yield() {
	t.limiter.mu.Lock()
	held := t.releaseLocked()
	t.limiter.mu.Unlock()
	if held {
		t.limiter.advance()
	}
}

// releaseLocked cancels a pending request for the turn, releases the turn and reports
// whether it was held. The caller holds t.limiter.mu and must call advance afterwards.
func (t *turn) releaseLocked() bool {
	if t.queued {
		t.queued = false
		t.limiter.ready = slices.DeleteFunc(t.limiter.ready, func(o *turn) bool { return o == t })
	}
	if !t.held {
		return false
	}
	t.held = false
	t.limiter.turns++
	return true
}

// acquire waits for the turn unless it is already held. It reports false if the
// handshake has finished, or if stop or expired is closed first.
func (t *turn) acquire(stop, expired <-chan struct{}) bool {
	l := t.limiter
	l.mu.Lock()
	switch {
	case t.finished:
		l.mu.Unlock()
		return false
	case t.held:
		l.mu.Unlock()
		return true
	case l.turns > 0:
		t.held = true
		l.turns--
		l.mu.Unlock()
		return true
	}
	t.queued = true
	l.ready = append(l.ready, t)
	l.mu.Unlock()
	select {
	case <-t.granted:
		return true
	case <-stop:
	case <-expired:
	}
	l.mu.Lock()
	granted := t.releaseLocked()
	l.mu.Unlock()
	if granted { // the grant raced with the cancellation
		<-t.granted
		l.advance()
	}
	return false
}

// gatedConn is the connection of a handshake. ReadFrom returns a datagram only once the
// handshake has a turn, and yields that turn at the next call, when the datagram has
// been processed. Only the DTLS stack's read loop reads from it.
type gatedConn struct {
	*mux.Pipe
	turn    *turn
	hasRead bool // ReadFrom has been called before
}

// ReadFrom implements net.PacketConn.
func (p *gatedConn) ReadFrom(b []byte) (int, net.Addr, error) {
	if p.hasRead || p.Len() == 0 {
		p.turn.yield()
	}
	p.hasRead = true
	n, from, err := p.Pipe.ReadFrom(b)
	if err != nil {
		return 0, nil, err
	}
	if !p.turn.acquire(p.Closed(), p.Expired()) {
		return 0, nil, os.ErrDeadlineExceeded
	}
	return n, from, nil
}
