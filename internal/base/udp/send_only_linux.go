package udp

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// SendOnly is a UDP socket that the runtime's poller does not watch. The kernel reports a
// watched socket as writable after every datagram, which wakes an idle thread for nothing.
// Calls through SyscallConn must pass MSG_DONTWAIT.
type SendOnly struct {
	file *os.File

	mu     sync.Mutex // guards sender
	sender *sender
}

// NewSendOnly takes over the socket of c. It closes c, even on error.
func NewSendOnly(c *net.UDPConn) (*SendOnly, error) {
	defer func() { _ = c.Close() }() // only one of two descriptors
	return duplicate(c)
}

// duplicate returns a second descriptor for the socket of c.
func duplicate(c *net.UDPConn) (*SendOnly, error) {
	s, err := newSender(c)
	if err != nil {
		return nil, fmt.Errorf("udp: %w", err)
	}
	fd, err := dup(s.raw)
	if err != nil {
		return nil, fmt.Errorf("udp: duplicate socket: %w", err)
	}
	// Package os adds only non-blocking descriptors to the poller.
	failed := unix.SetNonblock(fd, false)
	file := os.NewFile(uintptr(fd), "udp")
	failed = errors.Join(failed, unix.SetNonblock(fd, true)) // c shares the flag
	s.conn = nil
	s.raw, err = file.SyscallConn()
	if failed != nil || err != nil {
		return nil, fmt.Errorf("udp: duplicate socket: %w", errors.Join(failed, err, file.Close()))
	}
	return &SendOnly{file: file, sender: s}, nil
}

func dup(raw syscall.RawConn) (fd int, err error) {
	var failed error
	err = raw.Control(func(old uintptr) { fd, failed = unix.FcntlInt(old, unix.F_DUPFD_CLOEXEC, 0) })
	return fd, errors.Join(err, failed)
}

// WriteToUDPAddrPort sends a datagram. It returns EAGAIN if the send buffer is full.
func (s *SendOnly) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.sender.send(b, to, netip.Addr{}); err != nil {
		return 0, err
	}
	return len(b), nil
}

// SyscallConn implements syscall.Conn.
func (s *SendOnly) SyscallConn() (syscall.RawConn, error) { return s.file.SyscallConn() }

// Close closes the socket.
func (s *SendOnly) Close() error { return s.file.Close() }
