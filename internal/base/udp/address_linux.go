package udp

import (
	"encoding/binary"
	"net"
	"net/netip"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ControlSize is the room for the control message that carries a local address.
const ControlSize = 40

// Sockaddr is a socket address as the kernel reads it.
type Sockaddr struct {
	Bytes [unix.SizeofSockaddrInet6]byte
	Size  uint32
}

// Set writes an address in the form of a socket's family; ipv6 means AF_INET6.
func (s *Sockaddr) Set(a netip.AddrPort, ipv6 bool) {
	ip := a.Addr().Unmap()
	s.Bytes = [unix.SizeofSockaddrInet6]byte{}
	binary.BigEndian.PutUint16(s.Bytes[2:], a.Port())
	if ip.Is4() && !ipv6 {
		binary.NativeEndian.PutUint16(s.Bytes[:], unix.AF_INET)
		v4 := ip.As4()
		copy(s.Bytes[4:], v4[:])
		s.Size = unix.SizeofSockaddrInet4
		return
	}
	binary.NativeEndian.PutUint16(s.Bytes[:], unix.AF_INET6)
	v6 := ip.As16()
	copy(s.Bytes[8:], v6[:])
	binary.NativeEndian.PutUint32(s.Bytes[24:], scope(a.Addr().Zone()))
	s.Size = unix.SizeofSockaddrInet6
}

// scope returns the index of the interface that a zone names by number or name.
func scope(zone string) uint32 {
	if zone == "" {
		return 0
	}
	if n, err := strconv.ParseUint(zone, 10, 32); err == nil {
		return uint32(n)
	}
	if i, err := net.InterfaceByName(zone); err == nil {
		return uint32(i.Index)
	}
	return 0
}

// Source is the control message that selects the source address of a datagram:
// IP_PKTINFO (ip(7)) or IPV6_PKTINFO (RFC 3542 section 6.1).
type Source struct {
	header unix.Cmsghdr
	info   [ControlSize - unix.SizeofCmsghdr]byte
}

// Set fills in the message and returns its size, which is 0 for the zero address.
func (s *Source) Set(local netip.Addr) int {
	*s = Source{}
	size := unix.SizeofInet6Pktinfo
	switch {
	case !local.IsValid():
		return 0
	case local.Is4(): // also on an AF_INET6 socket
		s.header.Level, s.header.Type, size = unix.IPPROTO_IP, unix.IP_PKTINFO, unix.SizeofInet4Pktinfo
		*(*[4]byte)(s.info[4:]) = local.As4() // ipi_spec_dst
	default:
		s.header.Level, s.header.Type = unix.IPPROTO_IPV6, unix.IPV6_PKTINFO
		*(*[16]byte)(s.info[:]) = local.As16()
	}
	s.header.SetLen(unix.CmsgLen(size))
	return unix.CmsgSpace(size)
}

// Destination returns the local address in the control data of a datagram that a
// Conn received. It is zero if there is none, or if it is link-local IPv6, for
// which the peer's zone selects the source.
func Destination(control []byte) netip.Addr {
	if len(control) < unix.CmsgLen(unix.SizeofInet4Pktinfo) {
		return netip.Addr{}
	}
	header := (*unix.Cmsghdr)(unsafe.Pointer(&control[0])) //nolint:gosec // written by the kernel
	info := control[unix.CmsgLen(0):]
	switch {
	case header.Level == unix.IPPROTO_IP && header.Type == unix.IP_PKTINFO:
		return netip.AddrFrom4([4]byte(info[8:])) // ipi_addr
	case header.Level == unix.IPPROTO_IPV6 && header.Type == unix.IPV6_PKTINFO && len(info) >= unix.SizeofInet6Pktinfo:
		if a := netip.AddrFrom16([16]byte(info)).Unmap(); a.Is4() || !a.IsLinkLocalUnicast() {
			return a
		}
	}
	return netip.Addr{}
}
