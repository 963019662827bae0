package mux

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/sluicemedia/sluice/internal/base/udp"
)

// openSenders opens n send-only sockets on the address of first. On error it returns
// none.
func openSenders(network string, at netip.AddrPort, first *net.UDPConn, n int) (more []*net.UDPConn, err error) {
	defer func() {
		if err != nil {
			for _, c := range more {
				_ = c.Close() // nothing was sent yet
			}
			more = nil
		}
	}()
	if err := control(first, reusePort); err != nil {
		return nil, fmt.Errorf("session: share the media address: %w", err)
	}
	local, ok := first.LocalAddr().(*net.UDPAddr)
	if !ok {
		return nil, errors.New("session: the media socket has no UDP address")
	}
	l := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error { return controlRaw(c, reusePort) }}
	address := netip.AddrPortFrom(at.Addr(), uint16(local.Port)).String()
	if !at.Addr().IsValid() {
		address = fmt.Sprintf(":%d", local.Port)
	}
	if local.IP.To4() != nil { // a supervisor's socket on all addresses may lack IPv6
		network = "udp4"
		address = local.String()
	}
	for range n {
		p, err := l.ListenPacket(context.Background(), network, address) //nolint:forbidigo // binding does not block
		if err != nil {
			return more, fmt.Errorf("session: share the media address: %w", err)
		}
		c, ok := p.(*net.UDPConn)
		if !ok {
			return more, errors.Join(errors.New("session: not a UDP socket"), p.Close())
		}
		more = append(more, c)
	}
	// The kernel would distribute incoming datagrams over the sockets by hash. There is
	// only one read loop, so direct them all to the first socket.
	if err := control(first, receiveAll); err != nil {
		return more, fmt.Errorf("session: direct datagrams to the first socket: %w", err)
	}
	return more, nil
}

// leavePoller replaces c with a socket whose writes wake no other thread.
func leavePoller(c *net.UDPConn) (sendSocket, error) { return udp.NewSendOnly(c) }

func reusePort(fd int) error { return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1) }

// receiveAll attaches a classic BPF program that always selects socket 0 (socket(7),
// SO_ATTACH_REUSEPORT_CBPF).
func receiveAll(fd int) error {
	program := []unix.SockFilter{{Code: unix.BPF_RET | unix.BPF_K}}
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_REUSEPORT_CBPF,
		&unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})
}

// allowFragments lets routers fragment packets that exceed a link's MTU instead of
// dropping them. Some publishers send packets close to 1500 bytes, which do not fit
// through tunnels. IPv6 has no such option.
func allowFragments(c *net.UDPConn) error {
	return control(c, func(fd int) error {
		err := unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_DONT)
		if errors.Is(err, unix.ENOPROTOOPT) { // an IPv6-only socket
			return nil
		}
		return err
	})
}

// reportDrops makes a write fail with ENOBUFS when the qdisc drops the datagram;
// without IP_RECVERR it succeeds. The socket then also reports ICMP errors, so this
// suits only one that is never read. Its error queue is not read either; the
// receive buffer bounds it.
func reportDrops(c *net.UDPConn) error {
	return control(c, func(fd int) error {
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_RECVERR, 1) // fails on an IPv4 socket
		return unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_RECVERR, 1)
	})
}

// control runs f with the descriptor of a connection.
func control(c syscall.Conn, f func(fd int) error) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	return controlRaw(raw, f)
}

func controlRaw(raw syscall.RawConn, f func(fd int) error) error {
	var failed error
	if err := raw.Control(func(fd uintptr) { failed = f(int(fd)) }); err != nil {
		return err
	}
	return failed
}

// unsentLimit limits the unsent bytes that the kernel holds for a TCP connection. The
// rest waits in the connection's queue, where datagrams can still be dropped.
const unsentLimit = 16 << 10

// tuneTCP keeps the kernel's queue short for a slow connection. Where that is not
// possible, as within TLS, video on such a connection has more delay.
func tuneTCP(c net.Conn) {
	if below, ok := c.(interface{ NetConn() net.Conn }); ok {
		c = below.NetConn()
	}
	if c, ok := c.(syscall.Conn); ok {
		_ = control(c, func(fd int) error {
			return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentLimit)
		})
	}
}
