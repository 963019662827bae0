package turnsrv_test

import (
	"net"
	"net/netip"
	"testing"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/turnsrv"
)

// A server on all addresses answers from the one that a request was sent to; the
// client's connected socket accepts nothing else. IPv6 clients get an IPv4 relayed
// address by default.
func TestAllAddresses(t *testing.T) {
	testenv.Need(t, testenv.IPv6)
	t.Parallel()
	packets, err := net.ListenUDP("udp", &net.UDPAddr{})
	if err != nil {
		t.Fatal(err)
	}
	n := start(t, func(c *turnsrv.Config) {
		c.Packets, c.Relayed = append(c.Packets, packets), append(c.Relayed, netip.IPv6Loopback())
	})
	for _, host := range []string{"127.0.0.2", "::1"} {
		c := n.login(t, &net.UDPAddr{IP: net.ParseIP(host), Port: packets.LocalAddr().(*net.UDPAddr).Port}, session)
		c.fetchNonce()
		if got, err := c.roundTrip(stun.MethodAllocate, udp).Get(stun.AttrXORRelayedAddress); err != nil || len(got) != 8 {
			t.Errorf("%s: got the relayed address %x, %v, want one of IPv4", host, got, err)
		}
	}
}
