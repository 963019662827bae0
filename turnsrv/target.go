package turnsrv

import (
	"net/netip"
)

// targets is the set of addresses that clients may relay to. Addresses are compared as
// they appear on the wire, so an IPv4-mapped IPv6 address does not match its IPv4 form.
type targets struct {
	own    map[netip.AddrPort]bool // media addresses of this process
	others map[netip.AddrPort]bool // media addresses of other nodes
	hosts  map[netip.Addr]bool     // the IP addresses of both
}

// newTargets builds the set. It drops addresses that another node cannot have, so that
// what a node advertises cannot open a relay to this machine or to link-local services.
func newTargets(own, others []netip.AddrPort) *targets {
	t := &targets{own: map[netip.AddrPort]bool{}, others: map[netip.AddrPort]bool{}, hosts: map[netip.Addr]bool{}}
	local := false
	for _, a := range own {
		a = netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
		if a.Port() == 0 || a.Addr().IsUnspecified() || a.Addr().IsMulticast() {
			continue
		}
		t.own[a], t.hosts[a.Addr()] = true, true
		local = local || a.Addr().IsLoopback()
	}
	for _, a := range others {
		if t.own[a] || a.Port() == 0 || !isOrdinaryUnicast(a.Addr()) && (!local || !a.Addr().IsLoopback()) {
			continue
		}
		t.others[a], t.hosts[a.Addr()] = true, true
	}
	return t
}

func (t *targets) has(a netip.AddrPort) bool { return t.own[a] || t.others[a] }

// The IPv6 global unicast and unique local ranges.
var (
	globalUnicast = netip.MustParsePrefix("2000::/3")
	uniqueLocal   = netip.MustParsePrefix("fc00::/7")
)

// specialPrefixes are the remaining ranges that do not identify one remote host, or
// that embed another address.
var specialPrefixes = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"),         // this network
	netip.MustParsePrefix("127.0.0.0/8"),       // loopback
	netip.MustParsePrefix("169.254.0.0/16"),    // link-local, including cloud metadata
	netip.MustParsePrefix("192.88.99.0/24"),    // 6to4 relays
	netip.MustParsePrefix("224.0.0.0/3"),       // multicast, reserved, broadcast
	netip.MustParsePrefix("2001::/32"),         // Teredo
	netip.MustParsePrefix("2002::/16"),         // 6to4
	netip.MustParsePrefix("fd00:ec2::254/128"), // EC2 metadata
}

// isOrdinaryUnicast reports whether a is an address that identifies exactly one other
// host.
func isOrdinaryUnicast(a netip.Addr) bool {
	if !a.IsValid() || a.Zone() != "" || a.Is6() && !globalUnicast.Contains(a) && !uniqueLocal.Contains(a) {
		return false
	}
	for _, f := range specialPrefixes {
		if f.Contains(a) {
			return false
		}
	}
	return true
}
