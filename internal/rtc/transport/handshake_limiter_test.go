package transport

import (
	"testing"
	"testing/synctest"
	"time"
)

func newHandshake(l *handshakeLimiter) *handshake {
	hs := &handshake{turn: turn{granted: make(chan struct{}, 1)}, started: time.Now(), cancel: func() {}}
	l.mu.Lock()
	l.turns-- // as tryAcquire and next do
	l.slots--
	l.mu.Unlock()
	l.register(hs)
	return hs
}

// checkIdle checks that the limiter is idle, with the given free turns and slots.
func checkIdle(t *testing.T, l *handshakeLimiter, turns, slots int) {
	t.Helper()
	if l.turns != turns || l.slots != slots || len(l.ready) != 0 || len(l.running) != 0 {
		t.Errorf("got %d turns, %d slots, %d ready and %d running, want an idle limiter", l.turns, l.slots, len(l.ready), len(l.running))
	}
}

// Handshakes get the only turn in order of arrival, and a finished handshake releases
// what it holds.
func TestTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newHandshakeLimiter(8)
		l.turns = 1
		var handshakes []*handshake
		for range 4 {
			hs := newHandshake(l)
			handshakes = append(handshakes, hs)
			hs.turn.yield()
		}
		if !handshakes[0].turn.acquire(nil, nil) {
			t.Fatal("got no turn although one is free")
		}
		order := make(chan int, len(handshakes))
		stop := make(chan struct{})
		for i := 1; i < len(handshakes); i++ {
			go func() {
				if handshakes[i].turn.acquire(stop, nil) {
					order <- i
				}
			}()
			synctest.Wait()
		}
		if len(order) != 0 {
			t.Fatal("two handshakes hold the only turn")
		}
		l.release(handshakes[2]) // while it waits
		handshakes[0].turn.yield()
		synctest.Wait()
		if got := <-order; got != 1 || len(order) != 0 {
			t.Fatalf("got handshake %d first and %d more, want only handshake 1", got, len(order))
		}
		l.release(handshakes[1]) // while it holds the turn
		synctest.Wait()
		if got := <-order; got != 3 {
			t.Fatalf("got handshake %d second, want 3", got)
		}
		close(stop) // unblocks handshake 2, which has finished
		l.release(handshakes[3])
		l.release(handshakes[0])
		synctest.Wait()
		if handshakes[0].turn.acquire(nil, nil) {
			t.Error("a finished handshake got a turn")
		}
		checkIdle(t, l, 1, 8)
	})
}

// A cancelled wait does not leak the turn, even if the turn is granted at the same
// moment.
func TestCancelledWaitReleasesTurn(t *testing.T) {
	t.Parallel()
	l := newHandshakeLimiter(1000)
	l.turns = 1
	for range 200 {
		a := newHandshake(l)
		a.turn.yield()
		b := newHandshake(l) // holds the turn
		stop, done := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(done)
			if a.turn.acquire(stop, nil) {
				a.turn.yield()
			}
		}()
		go close(stop)
		b.turn.yield()
		<-done
		l.release(a)
		l.release(b)
	}
	checkIdle(t, l, 1, 1000)
}

// The oldest handshake is evicted only if no slot is free and it is older than
// evictAfter.
func TestStuckHandshakeIsEvicted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newHandshakeLimiter(2)
		l.turns = 2
		evicted := make(chan string, 2)
		old := newHandshake(l)
		old.cancel = func() { evicted <- "old" }
		time.Sleep(l.evictAfter)
		l.evictStuck()
		young := newHandshake(l)
		young.cancel = func() { evicted <- "young" }
		if len(evicted) != 0 {
			t.Fatal("a handshake was evicted although a slot was free")
		}
		l.evictStuck()
		l.evictStuck()
		if len(evicted) != 1 || <-evicted != "old" || !old.evicted.Load() || young.evicted.Load() {
			t.Fatal("want only the old handshake evicted")
		}
		l.release(old)
		l.release(young)
		checkIdle(t, l, 2, 2)
	})
}
