package ports

import (
	"net"
	"net/netip"
	"testing"
	"time"
)

// fakeConn is a connection with a given remote address.
type fakeConn struct {
	net.Conn
	at     string
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.at))
}
func (c *fakeConn) Close() error { c.closed = true; return nil }

func addAt(s *pendingSet, c net.Conn, now time.Time) (*pendingConn, bool) {
	return s.add(sourcePrefix(c.RemoteAddr()), c, now)
}

// TestPendingSet checks that one source cannot lock out others, and that silent
// connections are evicted for new ones.
func TestPendingSet(t *testing.T) {
	s, begin := newPendingSet(), time.Now()
	fill := func(at string, n int) (list []*fakeConn) {
		for range n {
			c := &fakeConn{at: at}
			if p, _ := addAt(s, c, begin); p != nil {
				list = append(list, c)
			}
		}
		return list
	}
	greedy := fill("[2001:db8::1]:1000", maxPendingPerSource+5)
	if len(greedy) != maxPendingPerSource {
		t.Errorf("got %d entries for one address, want %d", len(greedy), maxPendingPerSource)
	}
	if more := fill("[2001:db8::2]:1000", 1); len(more) != 0 {
		t.Error("another address of the same subscriber was added")
	}
	if more := fill("192.0.2.1:1000", 1); len(more) != 1 {
		t.Error("a connection from another source was refused")
	}

	// After the grace period the oldest connection can be evicted.
	later := begin.Add(evictionGrace)
	identified, overLimit := addAt(s, &fakeConn{at: "[2001:db8::1]:1000"}, later)
	if identified == nil || !overLimit || !greedy[0].closed || greedy[1].closed {
		t.Errorf("over limit %t, the oldest closed %t, the next %t; want the oldest to make room", overLimit, greedy[0].closed, greedy[1].closed)
	}
	if !s.markIdentified(identified) {
		t.Error("the new connection is not in the set")
	}

	// Loopback is subject only to the total limit.
	if proxied := fill("127.0.0.1:1000", maxPending); len(proxied) != maxPending-maxPendingPerSource-1 {
		t.Errorf("got %d entries for a proxy, want what was left: %d", len(proxied), maxPending-maxPendingPerSource-1)
	}
	if p, _ := addAt(s, &fakeConn{at: "192.0.2.7:1000"}, later); p == nil || !greedy[1].closed {
		t.Error("a full set did not evict for a new connection")
	}
	// An identified connection is never evicted.
	after := later.Add(time.Hour)
	for range maxPending {
		if p, _ := addAt(s, &fakeConn{at: "127.0.0.1:1000"}, after); p == nil {
			break
		}
	}
	if c, ok := identified.conn.(*fakeConn); !ok || c.closed {
		t.Error("an identified connection was evicted")
	}
	s.release(identified)
	s.release(identified) // release is idempotent
	s.close()
	if s.conns.Len() != 0 || len(s.perSource) != 0 {
		t.Errorf("got %d entries and %d sources after close, want none", s.conns.Len(), len(s.perSource))
	}
	if p, _ := addAt(s, &fakeConn{at: "192.0.2.1:1000"}, after); p != nil {
		t.Error("add succeeded after close")
	}
}
