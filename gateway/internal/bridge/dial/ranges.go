package dial

import (
	"net/netip"
	"slices"
)

// The ranges follow IANA's registries of special-purpose addresses (RFC 6890).
var (
	neverAllowed = parseRanges(
		"0.0.0.0/8", "::/128", // unspecified
		"169.254.0.0/16", "fe80::/10", // link-local
		"224.0.0.0/4", "255.255.255.255/32", "ff00::/8", // multicast and broadcast
		"2001::/32", // Teredo, which embeds two IPv4 addresses
		// The metadata services of Alibaba, Azure, AWS and Google that are not link-local.
		"100.100.100.200/32", "168.63.129.16/32", "fd00:ec2::254/128", "fd20:ce::254/128",
	)
	notPublic = parseRanges(
		"127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10",
		"192.0.0.0/24", "192.88.99.0/24", "198.18.0.0/15", "240.0.0.0/4", "2001::/23", // reserved
		"192.0.2.0/24", "198.51.100.0/24", "203.0.113.0/24", "2001:db8::/32", "3fff::/20", // documentation
	)
	globalIPv6 = parseRanges("2000::/3", "64:ff9b::/96")
	// endsInIPv4 has NAT64 (RFC 6052, RFC 8215), and IPv4-compatible and IPv4-translated addresses.
	endsInIPv4 = parseRanges("64:ff9b::/96", "64:ff9b:1::/48", "::/96", "::ffff:0:0:0/96")
	sixToFour  = parseRanges("2002::/16")
)

type ranges []netip.Prefix

func parseRanges(texts ...string) (r ranges) {
	for _, text := range texts {
		r = append(r, netip.MustParsePrefix(text))
	}
	return r
}

func (r ranges) contains(ip netip.Addr) bool {
	return slices.ContainsFunc(r, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// isPublic reports whether an address outside neverAllowed belongs to the Internet.
func isPublic(ip netip.Addr) bool {
	return !notPublic.contains(ip) && (ip.Is4() || globalIPv6.contains(ip))
}

// destination returns the IPv4 address to which a translator or tunnel delivers packets
// for ip, or else ip without its zone.
func destination(ip netip.Addr) netip.Addr {
	ip = ip.WithZone("").Unmap()
	switch b := ip.As16(); {
	case endsInIPv4.contains(ip) && !ip.IsLoopback():
		return netip.AddrFrom4([4]byte(b[12:]))
	case sixToFour.contains(ip):
		return netip.AddrFrom4([4]byte(b[2:6]))
	}
	return ip
}
