package rtc

import (
	"net"
	"net/netip"
	"sync"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/env"
)

const (
	// maxPeers is the number of remote addresses with which a connection exchanges datagrams.
	maxPeers = 2 * maxCandidates
	// receiveBuffer, in bytes, holds a keyframe that arrives in one burst.
	receiveBuffer = 2 << 20
)

// sockets is the ice.UDPMux of one connection. It gives ICE one socket for each IP version,
// which exchanges datagrams only with allowed addresses, however ICE has learned them.
type sockets struct {
	env   *env.Env
	check func(netip.AddrPort) bool

	mu    sync.Mutex              // guards peers
	peers map[netip.AddrPort]bool // results of check
}

func (s *sockets) allows(peer netip.AddrPort) bool {
	s.mu.Lock()
	allowed, known := s.peers[peer]
	full := len(s.peers) >= maxPeers
	s.mu.Unlock()
	if known || full {
		return allowed
	}
	allowed = s.check(peer)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.peers[peer] = allowed
	return allowed
}

// GetListenAddresses returns placeholders, since local candidates are never signaled. IPv6
// is last, because ICE stops gathering at the first socket that cannot be opened.
func (*sockets) GetListenAddresses() []net.Addr {
	return []net.Addr{&net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9}, &net.UDPAddr{IP: net.IPv6loopback, Port: 9}}
}

// GetConn opens a socket, which ICE closes. The routing table selects its source address.
func (s *sockets) GetConn(_ string, local net.Addr) (net.PacketConn, error) {
	network, ip := "udp6", netip.IPv6Unspecified()
	if addrPort(local).Addr().Is4() {
		network, ip = "udp4", netip.IPv4Unspecified()
	}
	c, err := s.env.ListenUDP(network, netip.AddrPortFrom(ip, 0))
	if err != nil {
		return nil, err
	}
	if system, ok := c.(*net.UDPConn); ok {
		_ = system.SetReadBuffer(receiveBuffer) // the default works too, with more retransmissions
	}
	return &checkedConn{c, s}, nil
}

func (*sockets) RemoveConnByUfrag(string) {}
func (*sockets) Close() error             { return nil }

// checkedConn embeds only net.PacketConn, so that it has no unchecked method for sending.
type checkedConn struct {
	net.PacketConn
	sockets *sockets
}

func (c *checkedConn) WriteTo(b []byte, to net.Addr) (int, error) {
	if !c.sockets.allows(addrPort(to)) {
		return 0, bridge.ErrAddress
	}
	return c.PacketConn.WriteTo(b, to)
}

func (c *checkedConn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := c.PacketConn.ReadFrom(b)
		if err != nil || c.sockets.allows(addrPort(from)) {
			return n, from, err
		}
	}
}

func addrPort(a net.Addr) netip.AddrPort {
	u, _ := a.(*net.UDPAddr)
	at := u.AddrPort() // invalid for nil
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}
