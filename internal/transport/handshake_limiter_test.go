package transport

import (
	"testing"
	"testing/synctest"
	"time"
)

func newJoin(l *handshakeLimiter) *handshake {
	j := &handshake{turn: turn{granted: make(chan struct{}, 1)}, started: time.Now(), cancel: func() {}}
	l.mu.Lock()
	l.turns-- // as tryAcquire and next do
	l.slots--
	l.mu.Unlock()
	l.register(j)
	return j
}

// free checks that the limiter is idle, with the given free turns and slots.
func free(t *testing.T, l *handshakeLimiter, turns, places int) {
	t.Helper()
	if l.turns != turns || l.slots != places || len(l.ready) != 0 || len(l.running) != 0 {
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
		var joins []*handshake
		for range 4 {
			j := newJoin(l)
			joins = append(joins, j)
			j.turn.yield()
		}
		if !joins[0].turn.acquire(nil, nil) {
			t.Fatal("got no turn although one is free")
		}
		order := make(chan int, len(joins))
		stop := make(chan struct{})
		for i := 1; i < len(joins); i++ {
			go func() {
				if joins[i].turn.acquire(stop, nil) {
					order <- i
				}
			}()
			synctest.Wait()
		}
		if len(order) != 0 {
			t.Fatal("two handshakes hold the only turn")
		}
		l.release(joins[2]) // while it waits
		joins[0].turn.yield()
		synctest.Wait()
		if got := <-order; got != 1 || len(order) != 0 {
			t.Fatalf("got handshake %d first and %d more, want only handshake 1", got, len(order))
		}
		l.release(joins[1]) // while it holds the turn
		synctest.Wait()
		if got := <-order; got != 3 {
			t.Fatalf("got handshake %d second, want 3", got)
		}
		close(stop) // unblocks handshake 2, which has finished
		l.release(joins[3])
		l.release(joins[0])
		synctest.Wait()
		if joins[0].turn.acquire(nil, nil) {
			t.Error("a finished handshake got a turn")
		}
		free(t, l, 1, 8)
	})
}

// A cancelled wait does not leak the turn, even if the turn is granted at the same
// moment.
func TestTurnNotTaken(t *testing.T) {
	t.Parallel()
	l := newHandshakeLimiter(1000)
	l.turns = 1
	for range 200 {
		a := newJoin(l)
		a.turn.yield()
		b := newJoin(l) // holds the turn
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
	free(t, l, 1, 1000)
}

// The oldest handshake is evicted only if no slot is free and it is older than
// evictAfter.
func TestStuckIsSentAway(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newHandshakeLimiter(2)
		l.turns = 2
		gone := make(chan string, 2)
		old := newJoin(l)
		old.cancel = func() { gone <- "old" }
		time.Sleep(l.evictAfter)
		l.evictStuck()
		young := newJoin(l)
		young.cancel = func() { gone <- "young" }
		if len(gone) != 0 {
			t.Fatal("a handshake was evicted although a slot was free")
		}
		l.evictStuck()
		l.evictStuck()
		if len(gone) != 1 || <-gone != "old" || !old.evicted.Load() || young.evicted.Load() {
			t.Fatal("want only the old handshake evicted")
		}
		l.release(old)
		l.release(young)
		free(t, l, 2, 2)
	})
}
