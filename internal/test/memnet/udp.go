package memnet

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/sluicemedia/sluice/internal/base/udp"
)

// ListenUDP opens a UDP socket.
func (h *Host) ListenUDP(at netip.AddrPort) (udp.Socket, error) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	at, err := bind(n, n.sockets, at)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "udp", Err: err}
	}
	n.sockets[at] = &socket{endpoint{network: n, at: at}, h}
	return n.sockets[at], nil
}

// socket is a UDP socket.
type socket struct {
	endpoint
	host *Host
}

func (s *socket) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	if err := s.awaitPacket(func() bool { return !s.host.frozen }); err != nil {
		return 0, netip.AddrPort{}, &net.OpError{Op: "read", Net: "udp", Err: err}
	}
	p := s.inbox[0]
	s.inbox, s.size = s.inbox[1:], s.size-len(p.data)
	return copy(b, p.data), p.from, nil
}

func (s *socket) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	n := s.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.err != nil {
		return 0, &net.OpError{Op: "write", Net: "udp", Err: s.err}
	}
	peer := n.sockets[netip.AddrPortFrom(to.Addr().Unmap(), to.Port())]
	if peer == nil || peer.size >= bufferSize || s.host.crashed {
		return len(b), nil
	}
	if p := (path{s.host, peer.host}); p.isOpen() && n.random.Float64() >= max(p.from.loss, p.to.loss) {
		peer.enqueue(packet{bytes.Clone(b), s.at, p.arrival()})
	}
	return len(b), nil
}

// enqueue keeps the inbox in the order of arrival, which differs by the senders' distance.
func (s *socket) enqueue(p packet) {
	i := len(s.inbox)
	for i > 0 && s.inbox[i-1].due.After(p.due) {
		i--
	}
	s.inbox, s.size = slices.Insert(s.inbox, i, p), s.size+len(p.data)
	if i == 0 {
		s.changed.notify()
	}
}

func (s *socket) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := s.ReadFromUDPAddrPort(b)
	return n, net.UDPAddrFromAddrPort(from), err
}

func (s *socket) WriteTo(b []byte, to net.Addr) (int, error) {
	addr, ok := to.(*net.UDPAddr)
	if !ok {
		return 0, &net.OpError{Op: "write", Net: "udp", Err: syscall.EINVAL}
	}
	return s.WriteToUDPAddrPort(b, addr.AddrPort())
}

func (s *socket) Close() error {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	if s.network.sockets[s.at] == s {
		delete(s.network.sockets, s.at)
	}
	s.err, s.inbox = net.ErrClosed, nil
	s.changed.notify()
	return nil
}

func (s *socket) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(s.at) }
