package turnsrv

import (
	"bytes"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/udp"
)

func TestRateLimiter(t *testing.T) {
	var m rateLimiter
	passed := 0
	for now := time.Duration(0); now < 10*time.Second; now += time.Millisecond {
		if m.take(now, 100*time.Millisecond) {
			passed++
		}
	}
	if passed < 100 || passed > 110 {
		t.Errorf("%d of 10,000 passed in 10 s, want 10 a second plus a burst of 10", passed)
	}
}

// The per-prefix and total limits hold for any source addresses.
func TestPrefixLimiter(t *testing.T) {
	roundTrip := func(c *prefixLimiter, from func(i int) netip.Addr) (answered int) {
		for i := range 10_000 {
			if c.allow(from(i), time.Duration(i)*time.Millisecond) {
				answered++
			}
		}
		return answered
	}
	for _, tc := range []struct {
		name      string
		from      func(i int) netip.Addr
		low, high int
	}{
		{"a network", func(i int) netip.Addr { return netip.AddrFrom4([4]byte{203, 0, 113, byte(i)}) }, 200, 220},
		{"the same mapped", func(i int) netip.Addr {
			return netip.AddrFrom16(netip.AddrFrom4([4]byte{203, 0, 113, byte(i)}).As16())
		}, 200, 220},
		{"a network of IPv6", func(i int) netip.Addr {
			return netip.AddrFrom16([16]byte{0x20, 1, 0xd, 0xb8, 0, 0, 0, byte(i), byte(i >> 8), 15: byte(i)})
		}, 200, 220},
		{"many networks", func(i int) netip.Addr { return netip.AddrFrom4([4]byte{byte(i>>8) + 1, byte(i), 1, 1}) }, 1900, 2200},
		{"loopback", func(int) netip.Addr { return netip.MustParseAddr("127.0.0.1") }, 10_000, 10_000},
	} {
		if got := roundTrip(newPrefixLimiter(20, 200), tc.from); got < tc.low || got > tc.high {
			t.Errorf("%s: %d of 10,000 were answered in 10 s, want %d to %d", tc.name, got, tc.low, tc.high)
		}
	}
}

// fakeTransport is an in-memory transport. It reads from in and keeps the last response
// in out.
type fakeTransport struct {
	in  chan []byte // closing it closes the transport
	out [][]byte
	at  netip.AddrPort
}

func (w *fakeTransport) read(handle udp.Handler) error {
	for m := range w.in {
		if !handle(bytes.Clone(m), w.at, netip.Addr{}) {
			return nil
		}
	}
	return net.ErrClosed
}

func (w *fakeTransport) write(b []byte, _ netip.AddrPort, _ netip.Addr) bool {
	w.out = append(w.out[:0], b)
	return true
}
func (w *fakeTransport) isStream() bool   { return false }
func (w *fakeTransport) closeAfterFlush() {}
func (w *fakeTransport) local() net.Addr {
	return &net.UDPAddr{IP: net.IPv4(203, 0, 113, 7), Port: 3478}
}
func (w *fakeTransport) Close() error { return nil }

type sink struct{ n int }

func (s *sink) Receive([]byte) { s.n++ }
func (s *sink) Close()         {}

// newRelay returns an allocation with a channel to in-process media.
func newRelay(tb testing.TB) (pc *packetConn, p *peer, media *sink) {
	tb.Helper()
	media = &sink{}
	own := netip.MustParseAddrPort("203.0.113.7:8189")
	s := &Server{cfg: Config{
		Media: []netip.AddrPort{own}, Open: func(Peer) Way { return media }, Limits: DefaultLimits(), Log: slog.New(slog.DiscardHandler),
	}, started: time.Now()}
	s.cfg.Limits.Bytes = 1 << 50
	s.buffers.New = func() any { return new([datagramBuffer]byte) }
	s.SetOthers(nil)
	w := &fakeTransport{at: netip.MustParseAddrPort("198.51.100.1:5000"), out: make([][]byte, 0, 1)}
	pc = &packetConn{server: s, transport: w, allocations: map[netip.AddrPort]*allocation{}}
	a := &allocation{server: s, conn: pc, client: w.at, hosts: map[netip.Addr]bool{own.Addr(): true}, peers: map[netip.AddrPort]*peer{}}
	pc.allocations[w.at] = a
	a.bind(own, firstChannel)
	return pc, a.peers[own], media
}

// Relaying a packet does not allocate, in either direction, with or without a channel.
func TestRelayDoesNotAllocate(t *testing.T) {
	pc, p, media := newRelay(t)
	data := make([]byte, 1200)
	channel := make([]byte, channelSize+len(data))
	channelMessage(channel, firstChannel, data, false)
	send := make([]byte, datagramBuffer)
	send = send[:dataMessage(send, p.address, data)]
	send[1] = sendIndication & 0xFF
	for name, relay := range map[string]func(){
		"over a channel":         func() { pc.filter(channel, p.a.client, netip.Addr{}) },
		"in an indication":       func() { pc.filter(send, p.a.client, netip.Addr{}) },
		"to the client":          func() { p.WriteDatagram(data) },
		"to the client, unbound": func() { p.channel.Store(0); p.WriteDatagram(data); p.channel.Store(firstChannel) },
	} {
		if n := testing.AllocsPerRun(100, relay); n != 0 {
			t.Errorf("%s: %v allocations for a packet", name, n)
		}
	}
	if sent := p.a.server.count.local.toClients.packets.Load(); media.n != 202 || sent != 202 {
		t.Errorf("media got %d packets and the client %d, want 202 each", media.n, sent)
	}
}

func BenchmarkToPeer(b *testing.B) {
	pc, p, _ := newRelay(b)
	m := make([]byte, channelSize+1200)
	channelMessage(m, firstChannel, make([]byte, 1200), false)
	b.ReportAllocs()
	for b.Loop() {
		pc.filter(m, p.a.client, netip.Addr{})
	}
}

func BenchmarkToClient(b *testing.B) {
	_, p, _ := newRelay(b)
	data := make([]byte, 1200)
	b.ReportAllocs()
	for b.Loop() {
		p.WriteDatagram(data)
	}
}
