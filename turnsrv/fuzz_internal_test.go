package turnsrv

import (
	"encoding/binary"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pion/stun/v4"
)

// FuzzTargets checks that, for any XOR-PEER-ADDRESS, only the node's media and global
// unicast addresses are reachable, and that peerOf agrees with the stun package.
func FuzzTargets(f *testing.F) {
	own := netip.MustParseAddrPort("203.0.113.7:8189")
	for _, text := range []string{
		"127.0.0.1", "0.0.0.0", "::1", "::", "::ffff:127.0.0.1", "::127.0.0.1", "64:ff9b::7f00:1", "2002:7f00:1::", "fe80::1", "fd00::1",
		"169.254.169.254", "10.0.0.1", "224.0.0.1", "255.255.255.255", "203.0.113.7", "::ffff:203.0.113.7", "2001:db8::1", "2001:0:7f00:1::",
	} {
		f.Add(netip.MustParseAddr(text).AsSlice(), uint16(8189), []byte("transaction."))
	}
	f.Fuzz(func(t *testing.T, ip []byte, port uint16, id []byte) {
		a, ok := netip.AddrFromSlice(ip)
		if !ok || len(id) != stun.TransactionIDSize {
			return
		}
		written := netip.AddrPortFrom(a, port)
		m := make([]byte, headerSize+24)
		binary.BigEndian.PutUint32(m[4:], magicCookie)
		copy(m[8:], id)
		m = m[:len(m)-len(putPeer(m[headerSize:], m, written))]
		binary.BigEndian.PutUint16(m[2:], uint16(len(m)-headerSize))
		read := peerOf(m)
		if read != written {
			t.Fatalf("wrote %s, read %s", written, read)
		}
		var parsed stun.XORMappedAddress
		message := stun.Message{Raw: m}
		if err := message.Decode(); err != nil {
			t.Fatal(err)
		}
		if err := parsed.GetFromAs(&message, stun.AttrXORPeerAddress); err != nil || !parsed.IP.Equal(net.IP(ip)) || parsed.Port != int(port) {
			t.Fatalf("the stun package reads %s, %v, want %s", parsed, err, written)
		}
		// Only the configured media address is reachable, and in one form only.
		if newTargets([]netip.AddrPort{own}, nil).has(read) != (read == own) {
			t.Errorf("%s is reachable", read)
		}
		// Now let another node advertise the address.
		if !newTargets([]netip.AddrPort{own}, []netip.AddrPort{read}).has(read) {
			return
		}
		inner := a
		if b := a.As16(); a.Is6() && (b[0] == 0 || b[0] == 0x20 && b[1] == 2) { // an embedded IPv4 address: the last four bytes, or 6to4
			inner = netip.AddrFrom4([4]byte(b[12:]))
			if b[0] == 0x20 {
				inner = netip.AddrFrom4([4]byte(b[2:6]))
			}
		}
		if port == 0 || a.Is4In6() || inner != a {
			t.Errorf("%s is reachable as another node's media, and is %s in another form", read, inner)
		}
		if a.IsUnspecified() || a.IsLoopback() || a.IsMulticast() || a.IsLinkLocalUnicast() || !a.IsGlobalUnicast() {
			t.Errorf("%s is reachable as another node's media", read)
		}
	})
}

// FuzzPacketConn checks that no input makes this package or pion panic, and that
// nothing is relayed without credentials.
func FuzzPacketConn(f *testing.F) {
	key := Key{ID: "K", Secret: []byte("secret")}
	name, password := key.Login("node.session0", time.Now().Add(24*time.Hour))
	seed := func(method stun.Method, class stun.MessageClass, setters ...stun.Setter) {
		m, err := stun.Build(append([]stun.Setter{stun.TransactionID, stun.NewType(method, class)}, setters...)...)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(m.Raw)
	}
	login := []stun.Setter{stun.NewUsername(name), stun.NewRealm(realm), stun.NewNonce("n"), stun.NewLongTermIntegrity(name, realm, password)}
	peer := stun.RawAttribute{Type: stun.AttrXORPeerAddress}
	seed(stun.MethodBinding, stun.ClassRequest)
	seed(stun.MethodAllocate, stun.ClassRequest, login...)
	seed(stun.MethodRefresh, stun.ClassRequest, login...)
	seed(stun.MethodCreatePermission, stun.ClassRequest, append([]stun.Setter{peer}, login...)...)
	seed(stun.MethodChannelBind, stun.ClassRequest, append([]stun.Setter{peer}, login...)...)
	seed(stun.MethodSend, stun.ClassIndication, peer)
	f.Add([]byte{0x40, 0, 0, 1, 2})
	media := &sink{}
	own := netip.MustParseAddrPort("127.0.0.1:8189")
	s := &Server{cfg: Config{
		Keys: func() []Key { return []Key{key} }, Media: []netip.AddrPort{own}, Open: func(Peer) Way { return media },
		Relayed: []netip.Addr{own.Addr()}, Ports: Ports{40000, 50000}, Limits: DefaultLimits(), Log: slog.New(slog.DiscardHandler),
	}, started: time.Now(), challengeLimiter: newPrefixLimiter(0, 0), bindingLimiter: newPrefixLimiter(0, 0)}
	s.cfg.Limits.AllocationsOfSession = 1 << 20
	s.allocations, s.perSession, s.perAddress = map[*allocation]struct{}{}, map[string]int{}, map[netip.Addr]int{}
	s.perSubnet = map[netip.Addr]int{}
	s.packetConns, s.connsPerSubnet, s.ports = map[*packetConn]struct{}{}, map[netip.Addr]int{}, map[uint16]bool{}
	s.buffers.New = func() any { return new([datagramBuffer]byte) }
	s.SetOthers(nil)
	w := &fakeTransport{in: make(chan []byte), at: netip.MustParseAddrPort("127.0.0.1:5000")}
	if err := s.serve(w); err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { close(w.in) })
	exchange := func(b []byte) []byte {
		w.out = w.out[:0]
		w.in <- b
		w.in <- nil // once this is received, the first message has been handled
		if len(w.out) == 0 {
			return nil
		}
		return w.out[0]
	}
	first, err := stun.Build(stun.TransactionID, stun.NewType(stun.MethodAllocate, stun.ClassRequest))
	if err != nil {
		f.Fatal(err)
	}
	nonce := attribute(exchange(first.Raw), uint16(stun.AttrNonce))
	if nonce == nil {
		f.Fatal("no nonce")
	}
	// signed adds valid credentials to a message.
	signed := func(b []byte) []byte {
		m := stun.Message{Raw: append([]byte(nil), b...)}
		if m.Decode() != nil {
			return b
		}
		for _, s := range []stun.Setter{stun.NewUsername(name), stun.NewRealm(realm), stun.NewNonce(string(nonce)), stun.NewLongTermIntegrity(name, realm, password)} {
			if s.AddTo(&m) != nil {
				return b
			}
		}
		return m.Raw
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		exchange(b)
		if media.n > 0 && s.Stats().Allocations == 0 {
			t.Fatal("media received data from a client without an allocation")
		}
		exchange(signed(b))
		media.n = 0
		if len(b) > 0 && b[0] == 0xFF { // occasionally reset the state
			s.End("node.session0")
		}
		for rest := b; len(rest) > 0; {
			n, err := frameSize(rest)
			if err != nil || n == 0 || n > len(rest) {
				break
			}
			rest = rest[n:]
		}
	})
}
