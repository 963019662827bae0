package reach

import (
	"cmp"
	"net/netip"
	"slices"
)

// carrierNAT is the shared address space of RFC 6598, which some VPNs use too.
var carrierNAT = netip.MustParsePrefix("100.64.0.0/10")

// privateBlocks lists the ranges within which private addresses usually reach each other.
var privateBlocks = []netip.Prefix{
	netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("172.16.0.0/12"), netip.MustParsePrefix("192.168.0.0/16"),
	netip.MustParsePrefix("fc00::/7"), carrierNAT,
}

// IsPublic reports whether a is routable on the internet.
func IsPublic(a netip.Addr) bool {
	a = a.Unmap()
	return a.IsGlobalUnicast() && !a.IsPrivate() && !carrierNAT.Contains(a)
}

// Order returns a copy of the node's addresses, with those first that a client is most likely to reach.
// near is its Route.Near. Among equals, IPv4 comes first, and otherwise the order is kept.
func Order(addrs []netip.AddrPort, near netip.Addr) []netip.AddrPort {
	ordered := slices.Clone(addrs)
	slices.SortStableFunc(ordered, func(x, y netip.AddrPort) int {
		a, b := x.Addr().Unmap(), y.Addr().Unmap()
		return cmp.Or(cmp.Compare(affinity(b, near), affinity(a, near)), cmp.Compare(a.BitLen(), b.BitLen()))
	})
	return ordered
}

// affinity returns a number that is higher the more likely a client near an address reaches a.
func affinity(a, near netip.Addr) int {
	const otherFamily, sameFamily, sameBlock = 1, 2, 3
	isSameBlock := slices.ContainsFunc(privateBlocks, func(p netip.Prefix) bool { return p.Contains(a) && p.Contains(near) })
	switch {
	case !near.IsValid():
		return 0
	case a == near, isSameBlock:
		return sameBlock + commonBits(a, near)
	case IsPublic(near) && !IsPublic(a):
		return 0
	case a.Is4() == near.Is4():
		return sameFamily
	default:
		return otherFamily
	}
}

// commonBits returns the length of the longest prefix of two addresses of one family.
func commonBits(a, b netip.Addr) int {
	bits := a.BitLen()
	for bits > 0 && !netip.PrefixFrom(a, bits).Contains(b) {
		bits--
	}
	return bits
}
