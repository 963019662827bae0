package egress

import (
	"net"
	"net/netip"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// gatedConn is a real socket that can simulate a full send buffer, which never happens
// on loopback.
type gatedConn struct {
	syscall.RawConn
	shard *shard
	room  int // system calls that still succeed; negative: all
}

func (g *gatedConn) Write(call func(uintptr) bool) error {
	if g.room != 0 {
		g.room--
		return g.RawConn.Write(call)
	}
	g.shard.out.calls.errno = unix.EAGAIN
	if out := g.shard.socket.overflow.out; out != nil {
		out.calls.errno = unix.EAGAIN
	}
	return nil
}

// fullPlane returns a plane without goroutines whose sockets are full.
func fullPlane(t *testing.T, sockets int) (*Plane, []*gatedConn) {
	t.Helper()
	var writers []PacketWriter
	for range sockets {
		conn, _ := listen(t, "udp4", "127.0.0.1:0")
		writers = append(writers, conn)
	}
	p := newPlane(discard, writers...)
	var gates []*gatedConn
	for _, sh := range p.shards {
		g := &gatedConn{RawConn: sh.socket.kernel.conn, shard: sh}
		sh.socket.kernel.conn, gates = g, append(gates, g)
	}
	return p, gates
}

func TestFullSocketDelaysInOrder(t *testing.T) {
	for _, segments := range []bool{true, false} {
		peer, addr := listen(t, "udp4", "127.0.0.1:0")
		const datagrams = 150
		size := func(i int) int { return 20 + i/2 } // runs of two
		synctest.Test(t, func(t *testing.T) {       // virtual time does not advance, so nothing expires
			p, gates := fullPlane(t, 1)
			sh := p.shards[0]
			sh.socket.kernel.segments = segments
			to := newEndpoint(sh.socket, addr)
			for i := range datagrams {
				sh.out.put(to, byte(i), size(i))
				if i%7 == 6 {
					gates[0].room = i / 100 * 3
					sh.out.flush()
				}
			}
			gates[0].room = 0
			sh.out.flush()
			now := time.Now()
			if next := sh.work(now); !next.Equal(now.Add(udp.RetryInterval)) {
				t.Errorf("the shard comes back after %v, want %v", next.Sub(now), udp.RetryInterval)
			}
			for sh.socket.overflow.active.Load() {
				gates[0].room = 1
				sh.work(now)
			}
			if got := p.Stats(); got.Dropped+got.WriteErrors != 0 {
				t.Fatalf("got %+v, want no losses", got)
			}
		})
		buf := make([]byte, 200)
		for i := range datagrams {
			if n, err := peer.Read(buf); err != nil || n != size(i) || buf[0] != byte(i) {
				t.Fatalf("segments %t: got datagram %d of %d bytes, %v, want %d of %d", segments, buf[0], n, err, i, size(i))
			}
		}
	}
}

func TestOverflowLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := fullPlane(t, 1)
		sh, q := p.shards[0], &p.shards[0].socket.overflow
		to := newEndpoint(sh.socket, netip.MustParseAddrPort("127.0.0.1:9"))
		const fit, extra = udp.MaxQueued / 1024, 100
		for i := range fit + extra {
			sh.out.put(to, 'x', 1024)
			if i%32 == 31 {
				sh.out.flush()
			}
		}
		sh.out.flush()
		if got := p.Stats().Dropped; got != extra || !q.congested() {
			t.Errorf("got %d dropped, congested %t, want %d and true", got, q.congested(), extra)
		}
		sh.work(time.Now().Add(udp.MaxWait + 1))
		if got := p.Stats().Dropped; got != fit+extra || q.active.Load() {
			t.Errorf("after MaxWait: got %d dropped, want %d and an empty queue", got, fit+extra)
		}
		sh.work(time.Now().Add(2 * keepOverflow))
		if q.out != nil {
			t.Error("an idle queue keeps its memory")
		}
	})
}

func TestOverflowAllocations(t *testing.T) {
	p, gates := fullPlane(t, 1)
	sh := p.shards[0]
	_, addr := listen(t, "udp4", "127.0.0.1:0")
	to := newEndpoint(sh.socket, addr)
	got := testing.AllocsPerRun(20, func() {
		gates[0].room = 0
		for range 300 {
			sh.out.reserve()
			sh.out.add(to, 1200)
		}
		sh.out.flush()
		gates[0].room = -1
		sh.work(time.Now())
	})
	if got != 0 {
		t.Errorf("got %v allocations per burst, want 0", got)
	}
}

// One slow viewer causes drops for itself and, by filling the buffer, for the
// other viewers of its socket. Neither indicates a full link.
func TestSharedDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := fullPlane(t, 2)
		addr := netip.MustParseAddrPort("127.0.0.1:9")
		expire := func(sh *shard) {
			sh.out.put(newEndpoint(sh.socket, addr), 'x', 100)
			sh.out.flush()
			sh.work(time.Now().Add(udp.MaxWait + 1))
		}
		first := p.shards[0]
		slow := newEndpoint(first.socket, addr)
		for range 5 {
			first.out.countFailure(unix.ENOBUFS, slow, 1)
			expire(first)
			first.out.put(&endpoint{via: droppingWriter{}}, 'x', 100)
			first.out.flush()
		}
		if got := p.Load(); got.Dropped != 15 || got.SharedDrops != 0 {
			t.Errorf("one slow viewer: got %+v, want 15 dropped and none shared", got)
		}
		expire(p.shards[1])
		first.out.countFailure(unix.ENOBUFS, newEndpoint(first.socket, addr), 1)
		if got := p.Load().SharedDrops; got != 2 {
			t.Errorf("a second socket and a second viewer: got %d shared drops, want 2", got)
		}
	})
}

type droppingWriter struct{}

func (droppingWriter) WriteDatagram([]byte) bool { return false }

func TestBacklogNeedsMostSockets(t *testing.T) {
	p, _ := fullPlane(t, 2)
	start := time.Now()
	for i, want := range []time.Duration{0, time.Second} {
		sh := p.assignShard()
		sh.drained = start
		sh.socket.kernel.readQueued = func(uintptr) { sh.socket.kernel.queued = drainedBytes + 1 }
		sh.work(start.Add(time.Second))
		if got := p.Load().Backlog; got != want {
			t.Errorf("%d sockets with unsent data: got a backlog of %v, want %v", i+1, got, want)
		}
	}
	p.shards[0].socket.kernel.readQueued = func(uintptr) {}
	p.shards[0].work(start.Add(2 * time.Second))
	if got := p.Load().Backlog; got != 0 {
		t.Errorf("one socket has drained: got a backlog of %v, want 0", got)
	}
}

// With IP_RECVERR, the ICMP error for a viewer that has left fails the next write.
func TestICMPErrorsCostOthersNothing(t *testing.T) {
	conn, _ := listen(t, "udp4", "127.0.0.1:0")
	setOption(t, conn, unix.IPPROTO_IP, unix.IP_RECVERR, 1)
	peer, addr := listen(t, "udp4", "127.0.0.1:0")
	s, count := newSocket(conn), new(counters)
	b := newBatch(s, count, shardArena, shardMessages)
	// Nothing listens on this port of another loopback address.
	gone, to := newEndpoint(s, netip.AddrPortFrom(netip.MustParseAddr("127.0.0.77"), addr.Port())), newEndpoint(s, addr)
	buf := make([]byte, 200)
	for i := range 20 {
		b.put(gone, 'x', 100)
		b.flush()
		b.put(to, byte(i), 100)
		b.flush()
		if got := count.failed.Load(); got != 0 {
			t.Fatalf("got %d failed writes, want 0", got)
		}
		if _, err := peer.Read(buf); err != nil || buf[0] != byte(i) {
			t.Fatalf("got datagram %d, %v, want %d", buf[0], err, i)
		}
	}
}

func TestSourceAddress(t *testing.T) {
	for _, tc := range []struct{ network, at, peer, local string }{
		{"udp4", "0.0.0.0:0", "127.0.0.1:0", "127.0.0.2"},
		{"udp", "[::]:0", "127.0.0.1:0", "127.0.0.2"},
		{"udp", "[::]:0", "[::1]:0", "::1"},
	} {
		testenv.NeedAddresses(t, tc.at)
		conn, _ := listen(t, tc.network, tc.at)
		peer, addr := listen(t, "udp", tc.peer)
		s := newSocket(conn)
		b := newBatch(s, new(counters), shardArena, shardMessages)
		to := newEndpoint(s, addr)
		to.local = netip.MustParseAddr(tc.local)
		sizes := []int{100, 100, 200} // a run and a single datagram
		for _, n := range sizes {
			b.put(to, 'x', n)
		}
		b.flush()
		for _, want := range sizes {
			n, from, err := peer.ReadFromUDP(make([]byte, 1000))
			if err != nil || n != want || !from.IP.Equal(net.ParseIP(tc.local)) {
				t.Fatalf("%+v: got %d bytes from %v, %v, want %d", tc, n, from, err, want)
			}
		}
	}
}

// BenchmarkSendFrom compares setting each message's source address with leaving it to
// the routing table.
func BenchmarkSendFrom(b *testing.B) {
	for _, run := range []int{1, 8} {
		for _, local := range []netip.Addr{{}, netip.MustParseAddr("127.0.0.1")} {
			b.Run("runs-of-"+itoa(int64(run))+"/"+map[bool]string{true: "named", false: "routed"}[local.IsValid()], func(b *testing.B) {
				conn, _ := listen(b, "udp", "[::]:0")
				_, addresses := sink(b, 2)
				s := newSocket(conn)
				out := newBatch(s, new(counters), shardArena, shardMessages)
				to := [2]*endpoint{newEndpoint(s, addresses[0]), newEndpoint(s, addresses[1])}
				to[0].local, to[1].local = local, local
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					out.reserve()
					out.add(to[i/run%2], encryptedLength)
				}
			})
		}
	}
}
