package reach

import (
	"cmp"
	"net/netip"
	"slices"
)

// carrierNAT is the shared address space of RFC 6598, which some VPNs use too.
var carrierNAT = netip.MustParsePrefix("100.64.0.0/10")

// IsPublic reports whether a is routable on the internet.
func IsPublic(a netip.Addr) bool {
	a = a.Unmap()
	return a.IsGlobalUnicast() && !a.IsPrivate() && !carrierNAT.Contains(a)
}

// Order returns a copy of the node's addresses, with those first that a client is most likely to reach.
// near is its Route.Near. Among equals, IPv4 comes first, and otherwise the order is kept.
func Order(addrs []netip.AddrPort, near []netip.Addr) []netip.AddrPort {
	ordered := slices.Clone(addrs)
	slices.SortStableFunc(ordered, func(x, y netip.AddrPort) int {
		a, b := x.Addr().Unmap(), y.Addr().Unmap()
		for _, n := range near {
			if order := cmp.Compare(closeness(b, n), closeness(a, n)); order != 0 {
				return order
			}
		}
		return cmp.Or(cmp.Compare(suitability(b, near), suitability(a, near)), cmp.Compare(a.BitLen(), b.BitLen()))
	})
	return ordered
}

// closeness returns 2 if two addresses are equal, 1 if they are evidently on one private network, and
// otherwise 0. A shared range such as 10.0.0.0/8 is no evidence, because VPNs and containers use it too.
func closeness(a, near netip.Addr) int {
	network := netip.PrefixFrom(near, 64)
	switch {
	case a == near:
		return 2
	case carrierNAT.Contains(near): // such a VPN spreads its members over the whole range
		network = carrierNAT
	case near.Is4():
		network = netip.PrefixFrom(near, 24)
	}
	if !IsPublic(near) && network.Contains(a) {
		return 1
	}
	return 0
}

// suitability returns a number that is higher the more likely a client on another network reaches a.
func suitability(a netip.Addr, near []netip.Addr) int {
	const otherFamily, sameFamily = 1, 2
	switch {
	case len(near) == 0, IsPublic(near[0]) && !IsPublic(a):
		return 0
	case a.Is4() == near[0].Is4():
		return sameFamily
	default:
		return otherFamily
	}
}
