package udp

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

func forceReadBuffer(c *net.UDPConn, bytes int) error {
	return setOption(c, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, bytes)
}

func forceWriteBuffer(c *net.UDPConn, bytes int) error {
	return setOption(c, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, bytes)
}

func setOption(c *net.UDPConn, level, option, value int) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = unix.SetsockoptInt(int(fd), level, option, value) })
	return errors.Join(err, failed)
}

// sender calls sendto(2) or sendmsg(2) without blocking or allocating. It bypasses the
// scheduler, which would wake its monitor thread for each call. It is not safe for
// concurrent use.
type sender struct {
	conn *net.UDPConn
	raw  syscall.RawConn
	ipv6 bool

	// The arguments and the result of call.
	header unix.Msghdr
	vector unix.Iovec
	to     Sockaddr
	source Source
	errno  syscall.Errno
	call   func(fd uintptr) bool
}

func newSender(c *net.UDPConn) (*sender, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, err
	}
	s := &sender{conn: c, raw: raw}
	if at, ok := c.LocalAddr().(*net.UDPAddr); ok {
		s.ipv6 = len(at.IP) == net.IPv6len // package net keeps the form of getsockname(2)
	}
	s.header.Name, s.header.Iov = &s.to.Bytes[0], &s.vector
	s.header.Control = (*byte)(unsafe.Pointer(&s.source)) //nolint:gosec // for the kernel
	s.header.SetIovlen(1)
	s.call = func(fd uintptr) bool {
		if s.header.Controllen == 0 { // sendto has no header for the kernel to copy and check
			_, _, s.errno = unix.RawSyscall6(unix.SYS_SENDTO, fd, uintptr(unsafe.Pointer(s.vector.Base)), uintptr(s.vector.Len), //nolint:gosec // for the kernel
				unix.MSG_DONTWAIT, uintptr(unsafe.Pointer(&s.to.Bytes)), uintptr(s.to.Size)) //nolint:gosec // for the kernel
			return true
		}
		_, _, s.errno = unix.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&s.header)), unix.MSG_DONTWAIT) //nolint:gosec // for the kernel
		return true
	}
	return s, nil
}

// reportDestinations makes the kernel attach the local address to each datagram
// that it delivers. An AF_INET6 socket reports IPv4 addresses in mapped form.
func (s *sender) reportDestinations() error {
	if s.ipv6 {
		return setOption(s.conn, unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1)
	}
	return setOption(s.conn, unix.IPPROTO_IP, unix.IP_PKTINFO, 1)
}

func (s *sender) send(b []byte, to netip.AddrPort, local netip.Addr) error {
	s.to.Set(to, s.ipv6)
	s.header.Namelen = s.to.Size
	s.header.SetControllen(s.source.Set(local))
	s.vector.Base = unsafe.SliceData(b) //nolint:gosec // for the kernel
	s.vector.SetLen(len(b))
	err := s.raw.Write(s.call)
	s.vector.Base = nil
	if err == nil && s.errno != 0 {
		return s.errno
	}
	return err
}
