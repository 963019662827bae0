package udp

import (
	"errors"
	"net/netip"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// mmsghdr is struct mmsghdr from recvmmsg(2).
type mmsghdr struct {
	header unix.Msghdr
	size   uint32
}

// slot is the memory that the kernel fills for one datagram.
type slot struct {
	part   unix.Iovec
	local  [ControlSize]byte     // aligned like part
	source unix.RawSockaddrInet6 // also large enough for IPv4
	buffer [MaxDatagram]byte
}

// batch reads a socket with recvmmsg(2).
type batch struct {
	wait     func() error // calls drain until it returns true
	headers  []mmsghdr
	slots    []slot
	filled   int  // slots that the last call filled
	next     int  // the first of them that has not been handled
	received uint // datagrams so far

	// The state of a call of read.
	handle   Handler
	onActive func(bool)
	stopped  bool
	errno    syscall.Errno
}

func newBatch(c *Conn, size int) *batch {
	b := &batch{headers: make([]mmsghdr, size), slots: make([]slot, size)}
	drain := b.drain
	b.wait = func() error { return c.sender.raw.Read(drain) }
	if s, ok := c.Socket.(*coalescer); ok {
		b.wait = func() error { return s.wait(b) }
	}
	for i := range b.slots {
		s, h := &b.slots[i], &b.headers[i].header
		s.part.Base = &s.buffer[0]
		s.part.SetLen(MaxDatagram)
		h.Name, h.Namelen = (*byte)(unsafe.Pointer(&s.source)), unix.SizeofSockaddrInet6 //nolint:gosec // required by struct msghdr
		h.Control, h.Iov = &s.local[0], &s.part
		h.SetControllen(ControlSize)
		h.SetIovlen(1)
	}
	return b
}

// read implements Reader.Read. It returns errors.ErrUnsupported in a sandbox that does
// not allow recvmmsg.
func (b *batch) read(handle Handler, onActive func(bool)) error {
	b.handle, b.onActive, b.errno = handle, onActive, 0
	b.deliver() // the rest of the batch in which the previous call stopped
	for !b.stopped {
		switch err := b.wait(); {
		case err != nil:
			return err
		case b.errno == unix.ENOSYS || b.errno == unix.EPERM:
			return errors.ErrUnsupported
		case b.errno != 0:
			return b.errno
		}
	}
	return nil
}

// drainLimit is how many batches are read before checking whether the socket was
// closed, which would otherwise never happen during a flood.
const drainLimit = 64

// drain handles the queued datagrams. It returns false to wait for the poller, and true
// after an error, when the handler stops, or after drainLimit batches.
//
// A partial batch means that the queue was empty, so the edge-triggered poller will
// report the next datagram. After a single datagram, drain relies on that and saves a
// system call. After several, another has often arrived meanwhile, and reading again is
// cheaper than waiting.
func (b *batch) drain(fd uintptr) (done bool) {
	b.setActive(true)
	for i := range drainLimit {
		switch errno := b.receive(fd, i == drainLimit-1); errno {
		case 0, unix.EAGAIN:
		case unix.EINTR:
			continue
		default:
			b.errno = errno
			b.setActive(false)
			return true
		}
		b.deliver()
		if b.stopped {
			return true
		}
		if b.filled <= 1 {
			b.setActive(false)
			return false
		}
	}
	return true
}

func (b *batch) setActive(active bool) {
	if b.onActive != nil {
		b.onActive(active)
	}
}

// deliver passes the datagrams that have not been handled to the handler, until it stops.
func (b *batch) deliver() {
	for b.stopped = false; b.next < b.filled && !b.stopped; b.next++ {
		s, h := &b.slots[b.next], &b.headers[b.next]
		if from := senderAddr(&s.source); from.IsValid() {
			b.stopped = !b.handle(s.buffer[:min(int(h.size), MaxDatagram)], from, Destination(s.local[:h.header.Controllen]))
		}
	}
}

// receive makes one recvmmsg call. The call never blocks, so it normally bypasses the
// scheduler, which would wake its monitor thread. During a flood that thread must run:
// it preempts the reader and polls the other sockets.
func (b *batch) receive(fd uintptr, flooded bool) (errno syscall.Errno) {
	for i := range b.filled {
		b.headers[i].header.Namelen = unix.SizeofSockaddrInet6 // the kernel overwrote it with the length used
		b.headers[i].header.SetControllen(ControlSize)
	}
	var n uintptr
	headers, size := unsafe.Pointer(&b.headers[0]), uintptr(len(b.headers)) //nolint:gosec // required by the system call
	if flooded {
		n, _, errno = unix.Syscall6(unix.SYS_RECVMMSG, fd, uintptr(headers), size, unix.MSG_DONTWAIT, 0, 0)
	} else {
		n, _, errno = unix.RawSyscall6(unix.SYS_RECVMMSG, fd, uintptr(headers), size, unix.MSG_DONTWAIT, 0, 0)
	}
	b.filled, b.next = 0, 0
	if errno == 0 {
		b.filled = int(n)
		b.received += uint(n)
	}
	return errno
}

// senderAddr converts a socket address, unmapping IPv4-mapped addresses.
func senderAddr(s *unix.RawSockaddrInet6) netip.AddrPort {
	port := (*[2]byte)(unsafe.Pointer(&s.Port)) //nolint:gosec // in network byte order
	number := uint16(port[0])<<8 | uint16(port[1])
	switch s.Family {
	case unix.AF_INET:
		v4 := (*unix.RawSockaddrInet4)(unsafe.Pointer(s)) //nolint:gosec // the family is AF_INET
		return netip.AddrPortFrom(netip.AddrFrom4(v4.Addr), number)
	case unix.AF_INET6:
		ip := netip.AddrFrom16(s.Addr).Unmap()
		if s.Scope_id != 0 && ip.Is6() {
			// Package net accepts an interface index as a zone.
			ip = ip.WithZone(strconv.Itoa(int(s.Scope_id)))
		}
		return netip.AddrPortFrom(ip, number)
	default:
		return netip.AddrPort{}
	}
}
