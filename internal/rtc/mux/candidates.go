package mux

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// maxOwnCandidates limits the size of answers on hosts with many addresses.
const maxOwnCandidates = 16

// Candidates returns the addresses at which peers can reach the media socket: the
// advertised addresses if there are any, else the listen address if it is specific,
// else the addresses of the network interfaces. Port 0 stands for the listen port.
func Candidates(listen netip.AddrPort, advertise []netip.AddrPort) ([]netip.AddrPort, error) {
	switch {
	case len(advertise) > 0:
	case !listen.Addr().IsUnspecified():
		advertise = []netip.AddrPort{listen}
	default:
		addrs, err := InterfaceAddresses(func(string) bool { return true })
		if err != nil {
			return nil, err
		}
		for _, a := range addrs {
			advertise = append(advertise, netip.AddrPortFrom(a, 0))
		}
	}
	return WithPort(advertise, listen.Port()), nil
}

// WithPort returns the candidates for advertised addresses, in which port replaces 0.
func WithPort(advertise []netip.AddrPort, port uint16) (list []netip.AddrPort) {
	for _, a := range advertise {
		candidate := netip.AddrPortFrom(a.Addr().Unmap(), cmp.Or(a.Port(), port))
		if len(list) < maxOwnCandidates && !slices.Contains(list, candidate) {
			list = append(list, candidate)
		}
	}
	return list
}

// InterfaceAddresses returns the addresses of the interfaces whose names pass accepts,
// IPv4 first. It returns loopback addresses, regardless of pass, only if there are no
// others.
func InterfaceAddresses(pass func(name string) bool) ([]netip.Addr, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("session: list interfaces: %w", err)
	}
	var all []net.Addr
	for _, i := range interfaces {
		if passes := pass(i.Name); i.Flags&net.FlagUp == 0 || !passes && i.Flags&net.FlagLoopback == 0 {
			continue
		}
		addrs, err := i.Addrs()
		if err != nil { // the interface has disappeared, which is common with containers
			continue
		}
		all = append(all, addrs...)
	}
	return rankAddresses(all), nil
}

// rankAddresses drops addresses that other hosts cannot reach and sorts IPv4 before
// IPv6. It returns loopback addresses only if there are no others.
func rankAddresses(all []net.Addr) []netip.Addr {
	var v4, v6, loopback []netip.Addr
	for _, a := range all {
		n, ok := a.(*net.IPNet)
		if !ok {
			continue
		}
		ip, ok := netip.AddrFromSlice(n.IP)
		ip = ip.Unmap()
		switch {
		case !ok || ip.IsLinkLocalUnicast() || ip.IsMulticast() || ip.IsUnspecified():
		case ip.IsLoopback():
			loopback = append(loopback, ip)
		case ip.Is4():
			v4 = append(v4, ip)
		default:
			v6 = append(v6, ip)
		}
	}
	if len(v4)+len(v6) == 0 {
		slices.SortStableFunc(loopback, func(a, b netip.Addr) int { return a.BitLen() - b.BitLen() })
		return loopback
	}
	return append(v4, v6...)
}
