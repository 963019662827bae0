package egress

import (
	"errors"
	"net"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/sluicemedia/sluice/internal/base/udp"
)

// kernelSocket is a UDP socket that supports sendmmsg, and also UDP_SEGMENT (Linux
// 4.18) if segments is set.
type kernelSocket struct {
	conn     syscall.RawConn
	ipv6     bool // AF_INET6: IPv4 addresses are written in their mapped form
	segments bool
	// recvErr is set if the socket has IP_RECVERR. It then reports the drops of the
	// qdisc as ENOBUFS, but also fails a write after an ICMP error for any peer.
	recvErr bool

	queued     int32 // result of readQueued; used by the shard only
	readQueued func(fd uintptr)
}

// newKernelSocket returns nil if w is not a usable *net.UDPConn or *udp.SendOnly.
func newKernelSocket(w PacketWriter) *kernelSocket {
	var c syscall.Conn
	switch w := w.(type) {
	case *net.UDPConn:
		c = w
	case *udp.SendOnly:
		c = w
	default:
		return nil
	}
	conn, err := c.SyscallConn()
	if err != nil {
		return nil
	}
	k := &kernelSocket{conn: conn}
	k.readQueued = func(fd uintptr) {
		_, _, _ = unix.RawSyscall(unix.SYS_IOCTL, fd, unix.SIOCOUTQ, uintptr(unsafe.Pointer(&k.queued))) //nolint:gosec // for the kernel
	}
	err = conn.Control(func(fd uintptr) {
		domain, derr := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DOMAIN)
		k.ipv6 = derr == nil && domain == unix.AF_INET6
		_, serr := unix.GetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_SEGMENT)
		k.segments = serr == nil
		on, rerr := unix.GetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_RECVERR)
		k.recvErr = rerr == nil && on != 0
	})
	if err != nil {
		return nil
	}
	return k
}

// ipv6 reports whether the socket is AF_INET6 and therefore needs IPv4-mapped
// addresses.
func (s *socket) ipv6() bool { return s.kernel != nil && s.kernel.ipv6 }

// unsent returns the bytes that the socket has accepted and the device has not sent yet.
func (k *kernelSocket) unsent() int {
	k.queued = 0
	_ = k.conn.Control(k.readQueued) // fails only when the socket is closed
	return int(k.queued)
}

// rawAddress is a socket address in the kernel's format.
type rawAddress = udp.Sockaddr

// mmsghdr is struct mmsghdr of sendmmsg(2).
type mmsghdr struct {
	unix.Msghdr
	sent uint32
}

// controls are the control messages of one message: UDP_SEGMENT (udp(7)), then
// the source address. Either may be left out.
type controls struct {
	segment unix.Cmsghdr
	size    uint16
	source  udp.Source // aligned as CMSG_NXTHDR expects
}

// systemCalls holds the preallocated arguments of sendmmsg: one slot for each message
// of a batch, and a last one for sendUnsegmented.
type systemCalls struct {
	headers  []mmsghdr
	vectors  []unix.Iovec
	controls []controls
	// Arguments and results of call, which is created once to avoid allocating a
	// closure per flush.
	from, to int
	done     int
	errno    syscall.Errno
	call     func(fd uintptr) bool
}

func (c *systemCalls) init(b *batch) {
	if b.socket.kernel == nil {
		return
	}
	n := cap(b.messages) + 1
	c.headers, c.vectors, c.controls = make([]mmsghdr, n), make([]unix.Iovec, n), make([]controls, n)
	for i := range n {
		c.headers[i].Iov = &c.vectors[i]
		c.headers[i].SetIovlen(1)
		k := &c.controls[i].segment
		k.Level, k.Type = unix.IPPROTO_UDP, unix.UDP_SEGMENT
		k.SetLen(unix.CmsgLen(2))
	}
	c.call = func(fd uintptr) bool {
		n, _, errno := unix.RawSyscall6(unix.SYS_SENDMMSG, fd, uintptr(unsafe.Pointer(&c.headers[c.from])), //nolint:gosec // for the kernel
			uintptr(c.to-c.from), unix.MSG_DONTWAIT, 0, 0)
		c.done, c.errno = int(n), errno
		return true // never block: unsent messages go to the overflow queue
	}
}

// fill prepares slot at to send b.arena[start:end] to the endpoint of m.
func (c *systemCalls) fill(b *batch, at int, m *message, start, end int) {
	h := &c.headers[at]
	h.Name, h.Namelen = &m.to.raw.Bytes[0], m.to.raw.Size
	c.vectors[at].Base = &b.arena[start]
	c.vectors[at].SetLen(end - start)
	k, size := &c.controls[at], 0
	h.Control = nil
	if m.to.local.IsValid() {
		h.Control, size = (*byte)(unsafe.Pointer(&k.source)), k.source.Set(m.to.local) //nolint:gosec // for the kernel
	}
	if end-start > m.segment {
		k.size = uint16(m.segment)
		h.Control, size = (*byte)(unsafe.Pointer(k)), size+unix.CmsgSpace(2) //nolint:gosec // for the kernel
	}
	h.SetControllen(size)
}

// errorRetries is how often a failed write is repeated on a socket with
// IP_RECVERR. An ICMP error for another peer fails one attempt; an error of the
// message itself fails all.
const errorRetries = 3

// send passes the slots from to to-1 to the kernel and returns how many it accepted. An
// error refers to the first slot not sent.
func (c *systemCalls) send(b *batch, from, to int) (int, error) {
	for retries := 0; ; {
		c.from, c.to = from, to
		if err := b.socket.kernel.conn.Write(c.call); err != nil {
			return 0, err // closed
		}
		switch {
		case c.errno == 0:
			return c.done, nil
		case c.errno == unix.EINTR:
		case b.socket.kernel.recvErr && !isSocketFull(c.errno) && retries < errorRetries:
			retries++
		default:
			return 0, c.errno
		}
	}
}

// sendMessages sends messages in order with as few system calls as possible. It stops
// when the socket is full and returns the number of finished messages. Datagrams
// already sent are removed from the next message.
func (b *batch) sendMessages(messages []message) int {
	for i := 0; i < len(messages); {
		n := i
		for ; n < len(messages) && (messages[n].count == 1 || b.socket.kernel.segments); n++ {
			b.calls.fill(b, n, &messages[n], messages[n].start, messages[n].end)
		}
		i = b.sendFilled(messages[:n], i)
		if i < n {
			return i
		}
		if i < len(messages) {
			if !b.sendUnsegmented(&messages[i]) {
				return i
			}
			i++
		}
	}
	return len(messages)
}

// sendFilled sends messages[i:], whose slots are already filled, and returns the index
// of the first unfinished message.
func (b *batch) sendFilled(messages []message, i int) int {
	for i < len(messages) {
		sent, err := b.calls.send(b, i, len(messages))
		i += sent
		if err == nil {
			continue
		}
		m := &messages[i]
		switch {
		case errors.Is(err, unix.EAGAIN):
			return i
		case m.count == 1, isSocketFull(err), errors.Is(err, net.ErrClosed): // other viewers may still be reachable
			b.countFailure(err, m.to, m.count)
		default:
			m.to.limitSegments(err, m.segment)
			if !b.sendUnsegmented(m) {
				return i
			}
		}
		i++
	}
	return i
}

// limitSegments records that the kernel rejected a run. EMSGSIZE, or EINVAL from older
// kernels, means that its segments exceed the path MTU. Any other error means that the
// device cannot segment it, as under IPsec.
func (e *endpoint) limitSegments(err error, segment int) {
	if (errors.Is(err, unix.EMSGSIZE) || errors.Is(err, unix.EINVAL)) && segment > 1 {
		e.segmentLimit.Store(min(e.segmentLimit.Load(), int32(segment-1)))
		return
	}
	e.segmentLimit.Store(0)
}

// sendUnsegmented sends the datagrams of a message one by one and removes them from
// it. It returns false if the socket became full first.
func (b *batch) sendUnsegmented(m *message) bool {
	last := len(b.calls.headers) - 1
	for ; m.count > 0; m.count-- {
		end := min(m.start+m.segment, m.end)
		b.calls.fill(b, last, m, m.start, end)
		_, err := b.calls.send(b, last, last+1)
		if errors.Is(err, unix.EAGAIN) {
			return false
		}
		b.countFailure(err, m.to, 1)
		m.start = end
	}
	return true
}
