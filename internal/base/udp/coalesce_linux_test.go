package udp

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestTrafficIsBusy(t *testing.T) {
	for name, tt := range map[string]struct {
		every      time.Duration
		reads      int
		busy, want bool
	}{
		"many streams":        {500 * time.Microsecond, 1, false, true},
		"large frames":        {33 * time.Millisecond, 100, false, false},
		"a paced stream":      {5 * time.Millisecond, 8, false, false},
		"nothing to save":     {coalesceTick, 1, false, false},
		"input in every tick": {coalesceTick, 1, true, true},
		"input in few ticks":  {3 * coalesceTick, 1, true, false},
		"silence":             {coalesceTick, 0, true, false},
	} {
		start := time.Now()
		m := traffic{start: start, busy: tt.busy}
		for at := time.Duration(0); at < 3*trafficPeriod; at += tt.every {
			for range tt.reads {
				m.add(start.Add(at), true)
			}
			m.add(start.Add(at), false)
		}
		if m.busy != tt.want {
			t.Errorf("%s: got %t, want %t", name, m.busy, tt.want)
		}
	}
}

// The socket reads, writes and closes in both ways of waiting, and after changing between them.
func TestCoalescerChangesItsWayOfWaiting(t *testing.T) {
	for _, steps := range [][]byte{{0}, {1}, {1, 1, 0, 0, 1, 0}} {
		c, _ := listen(t, "udp4", "127.0.0.1:0")
		if err := c.coalesce(); err != nil {
			t.Fatal(err)
		}
		s, at := c.Socket.(*coalescer), c.LocalAddr().(*net.UDPAddr)
		read, ended := make(chan struct{}), make(chan error)
		go func() {
			ended <- NewReader(c, 2).Read(func(b []byte, _ netip.AddrPort, _ netip.Addr) bool {
				s.traffic = traffic{start: time.Now().Add(time.Hour), busy: b[0] == 1}
				read <- struct{}{}
				return true
			})
		}()
		for _, busy := range steps {
			if err := c.WriteDatagram([]byte{busy}, at.AddrPort(), netip.Addr{}); err != nil {
				t.Fatal(err)
			}
			<-read
			testwait.Eventually(t, "the change", func() bool {
				s.mu.Lock()
				defer s.mu.Unlock()
				return (s.watched == nil) == (busy == 1)
			})
		}
		if closed, err := c.Close(), <-ended; closed != nil || !errors.Is(err, net.ErrClosed) || s.watched != nil {
			t.Errorf("%v: got %v from Close, %v from Read and the descriptor %v", steps, closed, err, s.watched)
		}
	}
}

func TestSmallBufferIsNotCoalesced(t *testing.T) {
	c, _ := listen(t, "udp4", "127.0.0.1:0")
	if err := errors.Join(c.UDPConn.SetReadBuffer(212992), c.Coalesce()); err != nil || c.Socket != c.UDPConn {
		t.Errorf("got a %T and %v, want the plain socket", c.Socket, err)
	}
}
