package turnsrv_test

import (
	"net/netip"
	"testing"

	"github.com/pion/stun/v4"
)

func TestSetOwn(t *testing.T) {
	t.Parallel()
	n := start(t)
	bind := func(c *client, to netip.AddrPort) [2]stun.ErrorCode {
		return [2]stun.ErrorCode{
			codeOf(c.roundTrip(stun.MethodCreatePermission, peer(to))),
			codeOf(c.roundTrip(stun.MethodChannelBind, channel(0x4000), peer(to))),
		}
	}
	granted := [2]stun.ErrorCode{}
	running := n.login(t, n.udp, session)
	running.allocate()
	if got := bind(running, n.own); got != granted {
		t.Fatalf("before the change: got %v", got)
	}

	next := netip.MustParseAddrPort("127.0.0.2:8189")
	n.SetOwn([]netip.AddrPort{next}, []netip.Addr{next.Addr()})
	n.SetOthers(nil)
	if got := bind(running, n.own); got != granted {
		t.Errorf("renewal of a path in use: got %v, want success", got)
	}
	later := n.login(t, n.udp, session)
	var relayed stun.XORMappedAddress
	if err := relayed.GetFromAs(later.allocate(), stun.AttrXORRelayedAddress); err != nil || relayed.IP.String() != next.Addr().String() {
		t.Errorf("got the relayed address %v, %v, want %v", relayed.IP, err, next.Addr())
	}
	if got := bind(later, n.own); got != [2]stun.ErrorCode{stun.CodeForbidden, stun.CodeForbidden} {
		t.Errorf("a new path to the former address: got %v, want 403", got)
	}
	if got := bind(later, next); got != granted {
		t.Errorf("a path to the present address: got %v, want success", got)
	}
}
