package inflight

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/test/testledger"
)

// testConn is a connection of an HTTP server that uses a Budget.
type testConn struct {
	net.Conn
	b      *Budget
	ctx    context.Context
	remote netip.AddrPort
	closed chan struct{}
}

func connect(t testing.TB, b *Budget, address int) *testConn {
	t.Helper()
	ip := netip.AddrFrom4([4]byte{10, 0, byte(address >> 8), byte(address)})
	c := &testConn{b: b, remote: netip.AddrPortFrom(ip, 1), closed: make(chan struct{}, 1)}
	c.ctx = b.ConnContext(t.Context(), c)
	return c
}

func (c *testConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }
func (c *testConn) isClosed() bool       { return len(c.closed) > 0 }

func (c *testConn) Close() error {
	select {
	case c.closed <- struct{}{}:
	default:
	}
	return nil
}

// testRequest is a request in progress.
type testRequest struct {
	http.ResponseWriter
	ctx     context.Context
	release func()
	aborted atomic.Bool
}

func (r *testRequest) SetWriteDeadline(time.Time) error { r.aborted.Store(true); return nil }
func (r *testRequest) isEvicted() bool                  { return Err(r.ctx) != nil }

func (c *testConn) hold(room string) *testRequest {
	raw, q := (&http.Request{RemoteAddr: c.remote.String()}).WithContext(c.ctx), &testRequest{ResponseWriter: httptest.NewRecorder()}
	raw, q.release = c.b.Hold(q, raw, room)
	q.ctx = raw.Context()
	return q
}

// park is hold for a handler that returns as soon as its context ends.
func (c *testConn) park(room string) *testRequest {
	q := c.hold(room)
	context.AfterFunc(q.ctx, q.release)
	synctest.Wait()
	return q
}

// crowd describes requests: each of some addresses has one connection with some of them.
type crowd struct {
	first, addresses, each int
	room                   func(i int) string
}

func in(room string) func(int) string { return func(int) string { return room } }

func (c crowd) park(t *testing.T, b *Budget) (requests []*testRequest) {
	t.Helper()
	for address := range c.addresses {
		conn := connect(t, b, c.first+address)
		for i := range c.each {
			requests = append(requests, conn.park(c.room(i)))
		}
	}
	return requests
}

func TestTheLargestUserGivesWay(t *testing.T) {
	const limit = 300 * requestSize
	everywhere := func(i int) string { return fmt.Sprint("room", i) }
	for name, c := range map[string]struct{ users, abusers crowd }{
		"another room":                       {crowd{0, 10, 3, in("show")}, crowd{100, 1, 1000, in("other")}},
		"the same room":                      {crowd{0, 10, 3, in("show")}, crowd{100, 1, 1000, in("show")}},
		"the same address":                   {crowd{0, 1, 30, in("show")}, crowd{0, 1, 1000, in("other")}},
		"an edge and one address":            {crowd{0, 1, 120, in("show")}, crowd{100, 1, 1000, in("show")}},
		"an edge and many addresses":         {crowd{0, 1, 50, in("show")}, crowd{100, 500, 4, in("other")}},
		"an audience and many rooms":         {crowd{0, 20, 7, in("show")}, crowd{100, 1, 1000, everywhere}},
		"requests without a room":            {crowd{0, 10, 3, in("")}, crowd{100, 1, 1000, in("")}},
		"connections without requests":       {crowd{0, 10, 3, in("show")}, crowd{100, 1000, 0, nil}},
		"an edge alone uses the whole limit": {crowd{0, 1, 295, in("show")}, crowd{}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, usersFirst := range []bool{true, false} {
				synctest.Test(t, func(t *testing.T) {
					b := New(limit, nil)
					if !usersFirst {
						c.abusers.park(t, b)
					}
					users := c.users.park(t, b)
					c.abusers.park(t, b)
					for i, q := range users {
						if q.isEvicted() {
							t.Fatalf("users first: %t: request %d was evicted", usersFirst, i)
						}
					}
					if got := b.used + b.leaving; got > limit {
						t.Errorf("got %d bytes, want at most %d", got, limit)
					}
				})
			}
		})
	}
}

// A request whose client stalls in its body outlasts its eviction, and so does its connection.
func TestConnectionsOfEvictedRequestsGiveWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(300*requestSize, nil)
		earlier := connect(t, b, 1).park("show")
		for range 500 {
			defer connect(t, b, 2).hold("other").release()
		}
		conn := connect(t, b, 3)
		later := conn.park("show")
		if earlier.isEvicted() || later.isEvicted() || conn.isClosed() {
			t.Errorf("got evicted requests %t and %t, and a closed connection %t; want none", earlier.isEvicted(), later.isEvicted(), conn.isClosed())
		}
	})
}

func TestHTTPLeavesMemoryForSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger := testledger.Start(t, 256<<20)
		ledger.OpenRoom("cameras", memory.Packets).Set(80 << 20)
		b := New(0, ledger)
		for range 1000 {
			connect(t, b, 1)
		}
		if got := ledger.Usage(0).Ratio; got < 0.89 || got > 0.9 {
			t.Errorf("got %.2f of the ledger in use, want 0.9", got)
		}
	})
}

// TestWithinOneAccount has a viewer share both the address and the room with a flood.
func TestWithinOneAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(100*requestSize, nil)
		flood, viewer := connect(t, b, 1), connect(t, b, 1)
		parked := []*testRequest{flood.park("show")}
		for !parked[len(parked)-1].isEvicted() {
			parked = append(parked, flood.park("show"))
		}
		if parked[0].isEvicted() {
			t.Error("a busy connection displaced a young request")
		}
		if viewer.park("show").isEvicted() || !parked[0].isEvicted() {
			t.Error("the viewer did not displace the oldest request")
		}
		time.Sleep(minAge)
		if flood.park("show").isEvicted() || !parked[1].isEvicted() {
			t.Error("a busy connection, such as a CDN's, did not displace an old request")
		}
	})
}

func TestARequestThatDoesNotEndIsForced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(2*connSize+2*requestSize, nil)
		slow, other := connect(t, b, 1), connect(t, b, 2)
		q := slow.hold("show")
		slow.park("show")
		other.park("show")
		for i, want := range [][2]bool{{false, false}, {true, false}, {true, true}} {
			synctest.Wait()
			if got := [2]bool{q.aborted.Load(), slow.isClosed()}; got != want || !q.isEvicted() || other.isClosed() {
				t.Errorf("after %d grace periods: got aborted and closed %v, want %v", i, got, want)
			}
			time.Sleep(grace)
		}
		q.release()
	})
}

func TestUnreadRefusalsCloseTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(10*requestSize, nil)
		c := connect(t, b, 1)
		for !c.isClosed() {
			defer c.hold("show").release()
			if b.leaving > minLeaving+requestSize {
				t.Fatalf("got %d bytes of evicted requests on an open connection", b.leaving)
			}
		}
	})
}

// TestNothingIsLeft runs random events, and then ends everything.
func TestNothingIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, random := New(40*requestSize, nil), rand.New(rand.NewPCG(1, 2))
		conns, requests := []*testConn{connect(t, b, 0)}, []*testRequest{}
		for range 5000 {
			switch c := conns[len(conns)-1-random.IntN(min(len(conns), 10))]; random.IntN(10) {
			case 0:
				conns = append(conns, connect(t, b, random.IntN(5)))
			case 1:
				b.ConnState(c, []http.ConnState{http.StateClosed, http.StateHijacked, http.StateIdle}[random.IntN(3)])
			case 2, 3, 4, 5:
				requests = append(requests, c.hold(fmt.Sprint("room", random.IntN(4))))
			default:
				if len(requests) > 0 {
					i := random.IntN(len(requests))
					r := &http.Request{Method: []string{"GET", "POST"}[i%2]}
					if err := b.ChargeBody(r.WithContext(requests[i].ctx), random.Int64N(50*requestSize)); err != nil && i%2 == 1 {
						t.Fatalf("got %v for a request that has made its change", err)
					}
					requests[i].release()
					requests = append(requests[:i], requests[i+1:]...)
				}
			}
		}
		for _, q := range requests {
			q.release()
		}
		for _, c := range conns {
			b.ConnState(c, http.StateClosed)
		}
		if entries := len(b.conns) + len(b.byRoom.groups) + len(b.bySubnet.accounts); b.used != 0 || b.leaving != 0 || entries != 0 || b.evicted.requests == 0 {
			t.Errorf("got %d and %d bytes and %d entries after %+v evictions, want none after some", b.used, b.leaving, entries, b.evicted)
		}
	})
}

func BenchmarkHold(b *testing.B) {
	c := connect(b, New(1<<30, nil), 1)
	w, r := httptest.NewRecorder(), (&http.Request{RemoteAddr: c.remote.String()}).WithContext(c.ctx)
	b.ReportAllocs()
	for b.Loop() {
		_, release := c.b.Hold(w, r, "show")
		release()
	}
}

// Otherwise each request of a flood on many connections would be handled before it is evicted.
func TestRepeatedEvictionsLeadToRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(connSize+2*requestSize, nil)
		c := connect(t, b, 1)
		for range busyRequests + 2 {
			c.park("a")
		}
		if !c.park("a").isEvicted() {
			t.Error("the request displaced another, want it refused")
		}
		time.Sleep(minAge)
		if c.park("a").isEvicted() {
			t.Error("the request was refused, want it to displace an old one")
		}
	})
}
