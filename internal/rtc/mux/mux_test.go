package mux

import (
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// testMux returns a Mux without a read loop. Tests call Receive themselves.
func testMux(t testing.TB) *Mux {
	t.Helper()
	m, err := Listen(nil, netip.MustParseAddrPort("127.0.0.1:0"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Abandon(); err != nil {
			t.Error(err)
		}
	})
	return m
}

// next returns the next datagram queued for pion/ice, or nil if there is none.
func (m *Mux) next(t *testing.T) []byte {
	t.Helper()
	if len(m.Publishers.in) == 0 {
		return nil
	}
	b := make([]byte, MaxDatagram)
	n, _, err := m.Publishers.ReadFrom(b)
	if err != nil {
		t.Fatal(err)
	}
	return b[:n]
}

const testPwd = "0123456789abcdef01234567"

// testGeneration returns an ICE session with testPwd and the remote ufrag "x".
func testGeneration(ufrag string) *Generation {
	return NewGeneration(Credentials{ufrag, testPwd}, Credentials{"x", testPwd})
}

// request returns a connectivity check authenticated with testPwd.
func request(t testing.TB, username string, extra ...stun.Setter) []byte {
	t.Helper()
	set := append([]stun.Setter{stun.TransactionID, stun.BindingRequest, stun.NewUsername(username)}, extra...)
	m, err := stun.Build(append(set, stun.NewShortTermIntegrity(testPwd), stun.Fingerprint)...)
	if err != nil {
		t.Fatal(err)
	}
	return m.Raw
}

type nopObserver struct{}

func (nopObserver) CheckReceived()      {}
func (nopObserver) CheckAccepted(bool)  {}
func (nopObserver) ReceivedDTLS([]byte) {}
func (nopObserver) SentDTLS([]byte)     {}

// lastMedia is a MediaReceiver that keeps the last packet.
type lastMedia struct{ b []byte }

func (l *lastMedia) ReceiveMedia(b []byte, _ time.Time, _ bool) bool {
	l.b = append(l.b[:0], b...)
	return true
}

// openRoute returns a route with one ICE session.
func (m *Mux) openRoute(g *Generation) *Route {
	r := NewRoute(m, nopObserver{}, &lastMedia{})
	r.Add(g)
	return r
}

// A datagram is passed on only after pion/ice has answered a check from its sender.
func TestRoute(t *testing.T) {
	m := testMux(t)
	here := m.local.AddrPort() // responses go to the Mux's own socket, which is not read
	unknownSender := netip.MustParseAddrPort("127.0.0.1:9")
	media, response := []byte{128, 96, 0, 1}, stun.MustBuild(stun.TransactionID, stun.BindingSuccess).Raw
	refusal := stun.MustBuild(stun.TransactionID, stun.BindingError).Raw
	r := m.openRoute(testGeneration("pub1"))
	var res Responder
	receiver := (*r.media.Load()).(*lastMedia)
	receive := func(b []byte, from netip.AddrPort, want bool) {
		t.Helper()
		m.Receive(&res, b, from)
		got, other := m.next(t), receiver.b
		receiver.b = nil
		if isRTP(b) {
			got, other = other, got
		}
		if other != nil {
			t.Errorf("%x went to the wrong receiver", b)
		}
		if want != slices.Equal(got, b) {
			t.Errorf("got %x passed on for %x, want passed on = %v", got, b, want)
		}
	}
	write := func(b []byte, to netip.AddrPort) {
		t.Helper()
		if _, err := m.Publishers.WriteTo(b, net.UDPAddrFromAddrPort(to)); err != nil {
			t.Fatal(err)
		}
	}
	receive(request(t, "pub2:x"), here, false)
	receive(media, here, false)
	receive(request(t, "pub1:x"), here, true)
	receive(media, here, false) // not answered yet
	write(refusal, here)
	receive(media, here, false)
	write(response, here) // matches no pending check
	receive(media, here, false)
	if !r.LastCheck().IsZero() || !r.LastReceived().IsZero() {
		t.Error("got a check time without a successful check")
	}
	receive(request(t, "pub1:x"), here, true)
	write(response, here)
	receive(media, here, true)
	receive([]byte{22, 254, 253}, here, true)
	receive(media, unknownSender, false)
	if r.LastCheck().IsZero() || r.LastReceived().Before(r.LastCheck()) {
		t.Errorf("got last check %v and last datagram %v, want both set and in that order", r.LastCheck(), r.LastReceived())
	}

	r.Add(testGeneration("pub1b")) // an ICE restart
	receive(request(t, "pub1b:x"), here, true)
	write(response, here)
	r.Remove("pub1")
	receive(request(t, "pub1:x"), here, false)
	receive(media, here, true)
	r.Close()
	r.Close()
	r.Add(testGeneration("pub1c"))
	r.accept(here)
	receive(request(t, "pub1b:x"), here, false)
	receive(request(t, "pub1c:x"), here, false)
	receive(media, here, false)
	if u, a, p := m.Sizes(); u+a+p != 0 {
		t.Errorf("got %d ufrags, %d addresses and %d pending checks after Close, want none", u, a, p)
	}
}

// Invalid checks never reach pion/ice, which would accept some of them.
func TestRouteRefusesChecks(t *testing.T) {
	m := testMux(t)
	r := m.openRoute(testGeneration("pub1"))
	t.Cleanup(r.Close)
	here := m.local.AddrPort() // responses go to the Mux's own socket, which is not read
	unknown := stun.RawAttribute{Type: 0x7fff, Value: []byte{1, 2, 3, 4}}
	damaged := request(t, "pub1:x")
	damaged[len(damaged)-1] ^= 1
	forged := stun.MustBuild(stun.TransactionID, stun.BindingRequest, stun.NewUsername("pub1:x"),
		stun.NewShortTermIntegrity("not the password at all"), stun.Fingerprint).Raw
	var res Responder
	for name, c := range map[string]struct {
		check []byte
		want  CheckResult
	}{
		"unknown attribute": {request(t, "pub1:x", unknown), CheckUnknown},
		"wrong fingerprint": {damaged, CheckIntegrity},
		"wrong password":    {forged, CheckIntegrity},
		"unprotected":       {stun.MustBuild(stun.TransactionID, stun.BindingRequest, stun.NewUsername("pub1:x")).Raw, CheckMalformed},
		"controlled":        {request(t, "pub1:x", tieBreaker(stun.AttrICEControlled)), CheckRoleConflict},
	} {
		before := m.Counters.Checks[c.want].Load()
		m.Receive(&res, c.check, here)
		if m.next(t) != nil {
			t.Errorf("%s: the check was passed on", name)
		}
		if got := m.Counters.Checks[c.want].Load() - before; got != 1 {
			t.Errorf("%s: got result %d counted %d times, want 1", name, c.want, got)
		}
	}
}

func tieBreaker(a stun.AttrType) stun.Setter {
	return stun.RawAttribute{Type: a, Value: make([]byte, 8)}
}

// SuppressCloseNotify drops encrypted alerts, but not the alerts of a failed handshake.
func TestRouteSuppressesCloseNotify(t *testing.T) {
	for _, suppress := range []bool{false, true} {
		m := testMux(t)
		sock, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		defer sock.Close()
		r := m.openRoute(testGeneration("pub1"))
		t.Cleanup(r.Close)
		r.SuppressCloseNotify = suppress
		r.accept(sock.LocalAddr().(*net.UDPAddr).AddrPort())
		closeNotify := append([]byte{recordAlert, 0xfe, 0xfd, 0, 1}, make([]byte, 34)...)
		failure := []byte{recordAlert, 0xfe, 0xfd, 0, 0, 0, 0, 0, 0, 0, 1, 0, 2, 2, 40}
		want := [][]byte{closeNotify, failure}
		for _, b := range want {
			if n, err := m.Publishers.WriteTo(b, sock.LocalAddr()); n != len(b) || err != nil {
				t.Fatal(n, err)
			}
		}
		if suppress {
			want = want[1:]
		}
		for _, want := range want {
			b := make([]byte, 1500)
			if err := sock.SetReadDeadline(time.Now().Add(testwait.HangGuard)); err != nil {
				t.Fatal(err)
			}
			if n, err := sock.Read(b); err != nil || !slices.Equal(b[:n], want) {
				t.Errorf("suppress %v: got %x, %v, want %x", suppress, b[:n], err, want)
			}
		}
	}
}

// A publisher gets an indication only if nothing was sent to it for ten seconds.
func TestRouteKeepsAlive(t *testing.T) {
	m := testMux(t)
	sock, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer sock.Close()
	to := sock.LocalAddr().(*net.UDPAddr).AddrPort()
	r := m.openRoute(testGeneration("pub1"))
	t.Cleanup(r.Close)
	now := time.Now()
	r.KeepAlive(now) // has no address yet
	r.accept(to)
	if _, err := m.Publishers.WriteTo([]byte("report"), net.UDPAddrFromAddrPort(to)); err != nil {
		t.Fatal(err)
	}
	r.KeepAlive(now.Add(KeepaliveInterval - time.Second))
	r.KeepAlive(now.Add(KeepaliveInterval + time.Second))
	r.KeepAlive(now.Add(KeepaliveInterval + 2*time.Second)) // just sent
	if _, err := m.conn.WriteToUDPAddrPort([]byte("end"), to); err != nil {
		t.Fatal(err)
	}
	var got []string
	for len(got) < 3 {
		b := make([]byte, 1500)
		if err := sock.SetReadDeadline(time.Now().Add(testwait.HangGuard)); err != nil {
			t.Fatal(err)
		}
		n, err := sock.Read(b)
		if err != nil {
			t.Fatalf("%v after %q", err, got)
		}
		s := &stun.Message{Raw: b[:n]}
		if s.Decode() == nil {
			got = append(got, s.Type.String())
			continue
		}
		got = append(got, string(b[:n]))
	}
	if want := []string{"report", "Binding indication", "end"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A route keeps at most eight addresses and evicts the least recently used. The number
// of pending checks is limited too.
func TestRouteLimits(t *testing.T) {
	m := testMux(t)
	r := m.openRoute(testGeneration("pub1"))
	at := func(i int) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(1000+i))
	}
	for i := range 20 {
		r.accept(at(0))
		r.accept(at(i))
	}
	if _, a, _ := m.Sizes(); a != MaxAddresses {
		t.Errorf("got %d addresses, want %d", a, MaxAddresses)
	}
	if m.addrs[at(0)] != r || m.addrs[at(19)] != r || m.addrs[at(2)] != nil {
		t.Error("the wrong address was evicted")
	}
	check := request(t, "pub1:x")
	var res Responder
	for i := range 3 * maxPending {
		m.Receive(&res, check, at(i))
	}
	if _, _, p := m.Sizes(); p > maxPending {
		t.Errorf("got %d pending checks, want at most maxPending", p)
	}
	if n := m.Counters.Drops[DropQueue].Load(); n == 0 {
		t.Error("got no queue drops, want some")
	}
}

// An address moves to the session whose check it passed last. Closing the previous
// owner does not unbind it.
func TestAddressChangesOwner(t *testing.T) {
	m := testMux(t)
	a, b := m.openRoute(testGeneration("a")), m.openRoute(testGeneration("b"))
	here := netip.MustParseAddrPort("127.0.0.1:1000")
	a.accept(here)
	b.accept(here)
	a.Close()
	if m.addrs[here] != b {
		t.Error("closing the previous owner unbound the address")
	}
	b.Close()
	if _, n, _ := m.Sizes(); n != 0 {
		t.Errorf("got %d addresses after Close, want 0", n)
	}
}

// Routing a datagram does not allocate.
func TestMuxDoesNotAllocate(t *testing.T) {
	m := testMux(t)
	r := m.openRoute(testGeneration("pub1"))
	here := netip.MustParseAddrPort("127.0.0.1:1000")
	r.accept(here)
	media := make([]byte, 1200)
	media[0] = 128
	check := request(t, "unknown:x")
	var res Responder
	for name, f := range map[string]func(){
		"publisher's media": func() { m.Receive(&res, media, here) },
		"unknown check":     func() { m.Receive(&res, check, here) },
		"unknown sender":    func() { m.Receive(&res, media, netip.MustParseAddrPort("127.0.0.1:9")) },
	} {
		if n := testing.AllocsPerRun(200, f); n != 0 {
			t.Errorf("%s: got %v allocations, want 0", name, n)
		}
	}
}

// FuzzReceive checks that no input causes a panic, and that only checks authenticated
// with the password are accepted.
func FuzzReceive(f *testing.F) {
	g := NewGeneration(Credentials{"local123", "0123456789abcdef01234567"}, Credentials{"remote12", "x"})
	here := netip.MustParseAddrPort("127.0.0.1:1000")
	valid := stun.MustBuild(stun.TransactionID, stun.BindingRequest, stun.NewUsername("local123:remote12"),
		stun.RawAttribute{Type: stun.AttrUseCandidate}, pionKey(g), stun.Fingerprint).Raw
	f.Add(valid)
	f.Add(valid[:40])
	f.Add(request(f, "local123:remote12"))
	f.Add([]byte{21, 254, 253, 0, 1, 0, 0, 0, 0, 0, 99, 0, 2, 1, 0})
	f.Add([]byte{128, 200, 0, 1, 0, 0, 0, 0})
	var r Responder
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) > MaxDatagram {
			return
		}
		if r.Decode(b) != nil || string(r.Local) != g.Local.UFrag {
			return
		}
		v, reply := r.Verify(g, here)
		again := &stun.Message{Raw: slices.Clone(b)}
		if err := again.Decode(); err != nil {
			t.Fatal(err)
		}
		good := pionKey(g).Check(again) == nil
		if accepted := v == CheckAccepted || v == CheckNominated; accepted && (!good || len(reply) == 0) {
			t.Errorf("got result %d with response %x, although valid integrity is %v", v, reply, good)
		}
		if v == CheckIntegrity && reply != nil {
			t.Error("a forged check was answered")
		}
		if len(reply) > 0 {
			if err := (&stun.Message{Raw: reply}).Decode(); err != nil {
				t.Errorf("reply does not parse: %v", err)
			}
		}
	})
}

func TestRouteCheckDoesNotAllocate(t *testing.T) {
	var r Responder
	from := netip.MustParseAddrPort("127.0.0.1:1000")
	check, b := request(t, "pub1:x"), make([]byte, MaxDatagram)
	m := testMux(t)
	route := m.openRoute(testGeneration("pub1"))
	t.Cleanup(route.Close)
	if n := testing.AllocsPerRun(200, func() {
		m.Receive(&r, check, from)
		if _, _, err := m.Publishers.ReadFromAddrPort(b); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}
