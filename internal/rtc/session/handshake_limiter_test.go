package session_test

import (
	"cmp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// occupied returns a table with one handshake slot and a stalled viewer that holds it.
// The viewer can be evicted after evictAfter, or never if that is 0.
func occupied(t *testing.T, evictAfter time.Duration) (*session.Table, *rawViewer) {
	t.Helper()
	table := newTable(t, nil)
	table.SetLimits(1, cmp.Or(evictAfter, time.Hour), 0)
	r := openRaw(t, table)
	r.check(checkOption{nominate: true})
	r.write([]byte{22, 254, 253, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0})
	testwait.Eventually(t, "first handshake", func() bool { return r.session.Phase() == "handshaking" })
	return table, r
}

// Handshakes beyond the limit wait and then start in order of arrival, without a
// retransmitted ClientHello.
func TestHandshakesWaitInOrder(t *testing.T) {
	t.Parallel()
	const waiting = 5
	table, first := occupied(t, 0)
	handshakeErr, order := make(chan error, waiting), make(chan int, waiting)
	for i := range waiting {
		r := openRaw(t, table)
		r.repeat = time.Hour
		r.check(checkOption{nominate: true})
		r.pipe.received = sync.OnceFunc(func() { order <- i })
		go func() { handshakeErr <- r.handshake(r.cert) }()
		testwait.Eventually(t, "viewer "+strconv.Itoa(i)+" waits", func() bool { return table.Stats().Handshakes.Waiting == i+1 })
	}
	if st := table.Stats(); st.Handshakes.UnderWay != 1 || st.Drops["too_many_handshakes"] != 0 {
		t.Errorf("got %+v, %v", st.Handshakes, st.Drops)
	}
	first.session.Close(diagnosis.CauseKicked)
	for range waiting {
		if err := <-handshakeErr; err != nil {
			t.Error(err)
		}
	}
	for i := range waiting {
		if got := <-order; got != i {
			t.Errorf("got viewer %d in position %d", got, i)
		}
	}
}

// A handshake in which the gateway is the client waits too.
func TestActiveHandshakeWaits(t *testing.T) {
	t.Parallel()
	table, first := occupied(t, 0)
	w := view(t, table, viewerOptions{offer: passive})
	testwait.Eventually(t, "the viewer is queued", func() bool { return w.session.Phase() == "waiting" })
	first.session.Close(diagnosis.CauseKicked)
	w.awaitConnected()
}

// A viewer that leaves the queue does not block the next one.
func TestWaitingViewerLeaves(t *testing.T) {
	t.Parallel()
	table, first := occupied(t, 0)
	var waiting [2]*rawViewer
	handshakeErr := make(chan error, len(waiting))
	for i := range waiting {
		r := openRaw(t, table)
		waiting[i] = r
		r.check(checkOption{nominate: true})
		go func() { handshakeErr <- r.handshake(r.cert) }()
		testwait.Eventually(t, "the viewer is queued", func() bool { return table.Stats().Handshakes.Waiting == i+1 })
	}
	waiting[0].session.Close(diagnosis.CauseKicked)
	waiting[0].ended(diagnosis.CauseKicked)
	testwait.Eventually(t, "the viewer is dequeued", func() bool { return table.Stats().Handshakes.Waiting == 1 })
	first.session.Close(diagnosis.CauseKicked)
	testwait.Eventually(t, "the next viewer connects", func() bool { return len(waiting[1].connected) == 1 })
	_ = waiting[0].pipe.Close()
	if a, b := <-handshakeErr, <-handshakeErr; a != nil && b != nil {
		t.Error(a, b)
	}
}

// A stalled handshake loses its slot to a waiting viewer.
func TestStuckHandshakeMakesRoom(t *testing.T) {
	t.Parallel()
	table, first := occupied(t, 10*time.Millisecond)
	next := openRaw(t, table)
	next.join()
	first.ended(diagnosis.CauseDTLSTimeout)
}

// The gateway buffers at most one datagram's worth of data for a waiting viewer.
func TestWaitingViewerBufferLimit(t *testing.T) {
	t.Parallel()
	table, _ := occupied(t, 0)
	r := openRaw(t, table)
	r.check(checkOption{nominate: true})
	fragment := append([]byte{22, 254, 253, 0, 0, 0, 0, 0, 0, 0, 1, 4, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1}, make([]byte, 1015)...)
	r.write(fragment)
	r.write(fragment)
	testwait.Eventually(t, "a dropped fragment", func() bool { return table.Stats().Drops["too_many_handshakes"] == 1 })
}

// Application data during a handshake is dropped, because it would block the DTLS
// stack.
func TestDataInHandshake(t *testing.T) {
	t.Parallel()
	table, r := occupied(t, 0)
	r.write([]byte{23, 254, 253, 0, 1, 0, 0, 0, 0, 0, 1, 0, 1, 0})
	testwait.Eventually(t, "refused", func() bool { return table.Stats().Drops["dtls_refused"] == 1 })
	if p := r.session.Phase(); p != "handshaking" {
		t.Errorf("got phase %q, want handshaking", p)
	}
}
