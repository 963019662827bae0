package fairshare

import "net/netip"

// Subnet returns the part of an address that identifies one subscriber: all of an
// IPv4 address, and the /64 prefix of an IPv6 address.
func Subnet(addr netip.Addr) netip.Addr {
	addr = addr.Unmap().WithZone("")
	if !addr.Is6() || addr.IsLoopback() {
		return addr
	}
	return netip.PrefixFrom(addr, 64).Masked().Addr()
}
