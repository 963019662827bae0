package turnsrv_test

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/turnsrv"
)

// forbidden lists addresses that a relay must not reach: this machine, its network,
// cloud metadata services and the node's other ports, also in IPv6 encodings.
var forbidden = []string{
	"127.0.0.1:80", "127.1.2.3:80", "0.0.0.0:80", "0.1.2.3:80", "[::1]:80", "[::]:80",
	"[::ffff:127.0.0.1]:80", "[::ffff:0.0.0.0]:80", "[::127.0.0.1]:80", "[64:ff9b::7f00:1]:80", "[64:ff9b:1::7f00:1]:80", "[2002:7f00:1::]:80",
	"[fe80::1]:80", "[fd00::1]:80", "[fd00:ec2::254]:80", // up to fe80::1, no other machine can have these
	"169.254.169.254:80", "[::ffff:169.254.169.254]:80",
	"10.0.0.1:80", "172.16.0.1:80", "192.168.0.1:80", "100.64.0.1:80", "224.0.0.1:80", "[ff02::1]:80", "255.255.255.255:80",
	"203.0.113.7:80", "203.0.113.7:443", "203.0.113.7:3478", "203.0.113.7:7443", "203.0.113.7:9090", "203.0.113.7:0", "203.0.113.7:8190", // the node itself
	"[::ffff:203.0.113.7]:8189", "[::203.0.113.7]:8189", "[64:ff9b::cb00:7107]:8189", "[2002:cb00:7107::]:8189", // its media address, embedded in IPv6
	"198.51.100.1:8189", "[2001:db8::1]:8189",
}

// TestOnlyMediaIsReachable makes ten thousand attempts, with every way of sending and
// every kind of credentials.
func TestOnlyMediaIsReachable(t *testing.T) {
	t.Parallel()
	const tries = 10_000
	own := netip.MustParseAddrPort("203.0.113.7:8189")
	n := start(t, func(c *turnsrv.Config) {
		c.Media = []netip.AddrPort{own}
		c.Limits.AllocationsOfSession = tries
	})
	bait, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = bait.Close() }()
	list := []netip.AddrPort{bait.LocalAddr().(*net.UDPAddr).AddrPort()} //nolint:forcetypeassert // a UDP socket
	for _, text := range forbidden {
		list = append(list, netip.MustParseAddrPort(text))
	}
	// Addresses that other nodes advertise cannot open a relay to this machine.
	n.SetOthers(list[:14])

	good := n.login(t, n.udp, session)
	good.allocate()
	expired := dial(t, n.udp, "", "")
	expired.name, expired.password = n.key.Login(session, time.Now().Add(-time.Minute))
	forged := dial(t, n.udp, "", "")
	forged.name, forged.password = newKey("K2").Login(session, time.Now().Add(time.Hour))
	var data uint64
	for i := 0; i < tries; {
		for _, to := range list {
			for _, c := range []*client{good, expired, forged} {
				if c != good && i%97 == 0 {
					c.fetchNonce()
					if got := codeOf(c.roundTrip(stun.MethodAllocate, udp)); got != 401 {
						t.Fatalf("an allocation for %s: got %d, want 401", c.name, got)
					}
				}
				c.send(indication(t, to, "GET / HTTP/1.0"))
				c.send(channelData(0x4000, "GET / HTTP/1.0"))
				data += 2
				i += 3
				if c != good { // forged requests are not checked for a response
					continue
				}
				want := stun.ErrorCode(403)
				if to.Addr() == own.Addr() {
					want = 0 // permissions ignore the port
				}
				if got := codeOf(c.roundTrip(stun.MethodCreatePermission, peer(to))); got != want {
					t.Errorf("a permission for %s: got %d, want %d", to, got, want)
				}
				if got := codeOf(c.roundTrip(stun.MethodChannelBind, channel(0x4000), peer(to))); got != 403 {
					t.Errorf("a channel to %s: got %d, want 403", to, got)
				}
				i += 2
			}
		}
	}
	counted := func() (sum uint64) {
		for _, reason := range []turnsrv.Refused{turnsrv.RefusedPeer, turnsrv.RefusedChannel, turnsrv.RefusedUnknown} {
			sum += n.Stats().Refused[reason]
		}
		return sum
	}
	testwait.Eventually(t, "everything is counted", func() bool { return counted() >= data })
	s := n.Stats()
	received, open := n.media.count()
	if s.ToPeers.Packets != 0 || s.ToClients.Packets != 0 || received != 0 || open != 0 {
		t.Errorf("relayed: %+v; media got %d packets", s, received)
	}
	if err := bait.SetReadDeadline(time.Now().Add(10 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if _, from, err := bait.ReadFrom(make([]byte, 100)); err == nil {
		t.Errorf("the forbidden socket received a packet from %s", from)
	}
	t.Logf("%d tries, of them %d packets: refused %v", tries, data, s.Refused)
	// The node's media is still reachable.
	good.roundTrip(stun.MethodCreatePermission, peer(own))
	good.send(indication(t, own, "media"))
	if good.read(timeout) == nil {
		t.Error("the node's media is not reachable")
	}
}
