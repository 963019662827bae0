package turnsrv_test

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pion/logging"
	"github.com/pion/stun/v4"
	"github.com/pion/turn/v4"

	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/turnsrv"
)

// TestPionClient relays with an independent client, first by Send indications and then
// over a channel, to this node's media and to another node's.
func TestPionClient(t *testing.T) {
	t.Parallel()
	other, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { // ends when the socket is closed
		b := make([]byte, 2000)
		for {
			n, from, err := other.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = other.WriteTo(b[:n], from) // a failure shows as a missing echo
		}
	}()
	t.Cleanup(func() { _ = other.Close() })
	n := start(t)
	n.SetOthers([]netip.AddrPort{other.LocalAddr().(*net.UDPAddr).AddrPort()}) //nolint:forcetypeassert // a UDP socket
	for _, to := range []net.Addr{n.udp, n.tcp} {
		for name, peer := range map[string]net.Addr{"own media": net.UDPAddrFromAddrPort(n.own), "another node": other.LocalAddr()} {
			t.Run(to.Network()+" to "+name, func(t *testing.T) {
				username, password := n.key.Login(session, time.Now().Add(time.Minute))
				conn := transportTo(t, to)
				client, err := turn.NewClient(&turn.ClientConfig{
					TURNServerAddr: to.String(), STUNServerAddr: to.String(), Username: username, Password: password, Conn: conn, LoggerFactory: logging.NewDefaultLoggerFactory(),
				})
				if err != nil {
					t.Fatal(err)
				}
				defer client.Close()
				if err := client.Listen(); err != nil {
					t.Fatal(err)
				}
				mapped, err := client.SendBindingRequest()
				if err != nil {
					t.Fatal(err)
				}
				if got, want := mapped.String(), conn.LocalAddr().String(); got != want {
					t.Errorf("the client appears as %s, want %s", got, want)
				}
				relayed, err := client.Allocate()
				if err != nil {
					t.Fatal(err)
				}
				for _, text := range []string{"first", "second", "third, after the channel was bound"} {
					if _, err := relayed.WriteTo([]byte(text), peer); err != nil {
						t.Fatal(err)
					}
					if err := relayed.SetReadDeadline(time.Now().Add(timeout)); err != nil {
						t.Fatal(err)
					}
					b := make([]byte, 100)
					k, from, err := relayed.ReadFrom(b)
					if err != nil {
						t.Fatal(err)
					}
					if string(b[:k]) != text || from.String() != peer.String() {
						t.Errorf("got %q from %s, want %q from %s", b[:k], from, text, peer)
					}
				}
				if err := relayed.Close(); err != nil {
					t.Error(err)
				}
			})
		}
	}
	testwait.Eventually(t, "clients to delete their allocations", func() bool { return n.Stats().Allocations == 0 })
	if s := n.Stats(); s.ToPeers.Packets != 12 || s.ToClients.Packets != 12 || s.Allocated != 4 {
		t.Errorf("got %+v, want 12 packets each way in 4 allocations", s)
	}
	if _, open := n.media.count(); open != 0 {
		t.Errorf("%d paths to media are left open", open)
	}
}

func transportTo(t *testing.T, to net.Addr) net.PacketConn {
	t.Helper()
	if to.Network() == "udp" {
		c, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	c, err := net.Dial("tcp", to.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return turn.NewSTUNConn(c)
}

// An allocation ends with its session, through End or through Peer.Ended.
func TestEnd(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"by its id", "by its media"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			n := start(t)
			c, other := n.login(t, n.udp, session), n.login(t, n.udp, "node.another0")
			c.allocate()
			other.allocate()
			if code := codeOf(c.roundTrip(stun.MethodChannelBind, channel(0x4000), peer(n.own))); code != 0 {
				t.Fatalf("no channel: %d", code)
			}
			c.send(channelData(0x4000, "before"))
			wantData(t, c, channelData(0x4000, "before"))
			if mode == "by its id" {
				n.End(session)
			} else {
				n.media.first().Ended()
			}
			testwait.Eventually(t, "one allocation is left", func() bool { return n.Stats().Allocations == 1 })
			c.send(channelData(0x4000, "after"))
			testwait.Eventually(t, "data is refused", func() bool { return n.Stats().Refused[turnsrv.RefusedUnknown] == 1 })
			if received, open := n.media.count(); received != 1 || open != 0 {
				t.Errorf("media got %d packets and has %d paths open, want 1 and 0", received, open)
			}
			testwait.Eventually(t, "pion to delete the allocation", func() bool { return codeOf(c.roundTrip(stun.MethodAllocate, udp)) == 0 })
		})
	}
}

// Cleaning up an allocation does not delete the next one from the same port.
func TestImmediateReallocation(t *testing.T) {
	t.Parallel()
	n := start(t)
	c := n.login(t, n.udp, session)
	c.fetchNonce()
	for range 300 {
		if code := codeOf(c.roundTrip(stun.MethodAllocate, udp)); code != 0 {
			t.Fatalf("no allocation: %d", code)
		}
		if code := codeOf(c.roundTrip(stun.MethodRefresh, attribute{stun.AttrLifetime, make([]byte, 4)})); code != 0 {
			t.Fatalf("not freed: %d", code)
		}
	}
	if code := codeOf(c.roundTrip(stun.MethodAllocate, udp)); code != 0 {
		t.Fatalf("no allocation: %d", code)
	}
	if code := codeOf(c.roundTrip(stun.MethodRefresh)); code != 0 {
		t.Errorf("the last allocation is gone: %d", code)
	}
}
