package session

import (
	"net"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	// maxHandshakes bounds the handshakes under way in a Table, each some 40 KiB. Most
	// of the time of one is the viewer's round trip, so it takes many of them to
	// let a crowd in that is far away.
	maxHandshakes = 256
	// evictAfter is when a handshake has to make room if others wait for one.
	evictAfter = 2 * time.Second
)

// limiter decides which handshakes go on. What they cost is two things, each with
// a bound of its own: memory as long as they are under way (places), and the
// processor for the tenth of a millisecond that each datagram makes work
// (turns). Handshakes that could all run at once would stand before the packet
// path in the scheduler's queue; with turns at most a few do. Who has begun goes
// before who waits, so that few are under way at a time, and both go in order of
// arrival.
type limiter struct {
	evictAfter time.Duration

	mu      sync.Mutex   // guards what follows and all turns; no lock is taken under it
	turns   int          // free
	slots   int          // free; negative never
	ready   []*turn      // want to go on
	waiting []*viewer    // want to begin
	running []*handshake // in order of beginning; without those that were sent away
}

// newHandshakeLimiter leaves half of the processors to others.
func newHandshakeLimiter(slots int) *limiter {
	return &limiter{evictAfter: evictAfter, turns: max(1, runtime.GOMAXPROCS(0)/2), slots: slots}
}

// tryAcquire gives a viewer a turn and a place, or has viewer.admitted called when
// there is one of each.
func (l *limiter) tryAcquire(v *viewer) bool {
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

// evictStuck is enter for who waits already and has not given up.
func (l *limiter) evictStuck() {
	l.mu.Lock()
	l.evictStuckLocked()
	l.mu.Unlock()
}

// dequeue takes out a viewer that waits no more.
func (l *limiter) dequeue(v *viewer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = slices.DeleteFunc(l.waiting, func(o *viewer) bool { return o == v })
}

// evictStuckLocked sends the oldest handshake away when nobody gets in any more: a viewer
// that vanished, or one that means harm. l.mu is held.
func (l *limiter) evictStuckLocked() {
	if l.slots > 0 || len(l.running) == 0 || time.Since(l.running[0].started) < l.evictAfter {
		return
	}
	j := l.running[0]
	l.running = slices.Delete(l.running, 0, 1)
	j.evicted.Store(true)
	j.cancel()
}

// register notes a handshake that has a place and a turn.
func (l *limiter) register(j *handshake) {
	l.mu.Lock()
	defer l.mu.Unlock()
	j.turn.limiter, j.turn.held = l, true
	l.running = append(l.running, j)
}

// release is the end of a handshake, good or bad.
func (l *limiter) release(j *handshake) {
	l.mu.Lock()
	j.turn.releaseLocked()
	j.turn.finished = true
	if i := slices.Index(l.running, j); i >= 0 {
		l.running = slices.Delete(l.running, i, i+1)
	}
	l.slots++
	l.mu.Unlock()
	l.advance()
}

// advance hands free turns on. No lock is held.
func (l *limiter) advance() {
	for {
		v := l.next()
		if v == nil || v.admit() {
			return // who was admitted has the turn, and hands it on
		}
		l.mu.Lock() // has ended while it waited
		l.turns++
		l.slots++
		l.mu.Unlock()
	}
}

// next hands turns to those who want to go on; what is left may be for a viewer
// who wants to begin.
func (l *limiter) next() *viewer {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.turns > 0 && len(l.ready) > 0 {
		t := l.ready[0]
		l.ready = slices.Delete(l.ready, 0, 1)
		l.turns--
		t.held, t.queued = true, false
		t.granted <- struct{}{} // has room: only who asked is granted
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

// counts tells how many handshakes are under way and how many wait to begin.
func (l *limiter) counts() (running, waiting int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.running), len(l.waiting)
}

// turn is the right of one handshake to make work.
type turn struct {
	limiter  *limiter
	granted  chan struct{} // one element
	held     bool
	queued   bool
	finished bool // the handshake is
}

// yield gives the turn back until the next datagram.
func (t *turn) yield() {
	t.limiter.mu.Lock()
	held := t.releaseLocked()
	t.limiter.mu.Unlock()
	if held {
		t.limiter.advance()
	}
}

// releaseLocked frees the turn, or takes the wish for one back. lobby.mu is held; the
// caller calls advance.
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

// acquire waits for a turn, unless it is held; false when stop or expired says so.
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
	if granted { // at the same moment
		<-t.granted
		l.advance()
	}
	return false
}

// gatedConn is the pipe under a handshake: a datagram is read when it is the
// handshake's turn, and has been worked on when the next is asked for. Only the
// DTLS stack's read loop reads.
type gatedConn struct {
	*Pipe
	turn    *turn
	hasRead bool // before
}

// ReadFrom implements net.PacketConn.
func (p *gatedConn) ReadFrom(b []byte) (int, net.Addr, error) {
	if p.hasRead || len(p.in) == 0 {
		p.turn.yield()
	}
	p.hasRead = true
	n, from, err := p.Pipe.ReadFrom(b)
	if err != nil {
		return 0, nil, err
	}
	if !p.turn.acquire(p.closed, p.readable.Done()) {
		return 0, nil, os.ErrDeadlineExceeded
	}
	return n, from, nil
}
