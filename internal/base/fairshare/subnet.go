package fairshare

import (
	"crypto/sha256"
	"net/netip"
)

// Subnet returns the part of an address that identifies one subscriber: all of an
// IPv4 address, and the /64 prefix of an IPv6 address.
func Subnet(addr netip.Addr) netip.Addr {
	addr = addr.Unmap().WithZone("")
	if !addr.Is6() || addr.IsLoopback() {
		return addr
	}
	return netip.PrefixFrom(addr, 64).Masked().Addr()
}

// WithSubnet returns h, with a made-up subnet for its credential if it has none. The stored work
// of all callers would otherwise count as one address.
func (h Holder) WithSubnet() Holder {
	if !h.Subnet.IsValid() {
		sum := sha256.Sum256([]byte(h.Credential))
		h.Subnet = netip.AddrFrom16([16]byte(sum[:]))
	}
	return h
}
