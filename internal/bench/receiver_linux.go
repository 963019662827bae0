package bench

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// batchLen is the number of datagrams per recvmmsg call, about one keyframe.
	batchLen = 64
	// headLen is the number of bytes copied from each datagram for a viewer that does
	// not decrypt. It covers a whole connectivity check and any RTP header.
	headLen    = 320
	controlLen = 64
)

// receiver holds the buffers that recvmmsg fills.
type receiver struct {
	size     int
	buf      []byte
	control  []byte // empty: no ancillary data
	vectors  [batchLen]unix.Iovec
	messages [batchLen]mmsghdr
	used     int // messages whose ancillary length the kernel has changed
}

// mmsghdr is struct mmsghdr of recvmmsg(2); the compiler pads it as C does.
type mmsghdr struct {
	header unix.Msghdr
	length uint32
}

func newReceiver(size int, timestamps bool) *receiver {
	r := &receiver{size: size, buf: make([]byte, batchLen*size)}
	if timestamps {
		r.control = make([]byte, batchLen*controlLen)
	}
	for i := range r.messages {
		r.vectors[i].Base = &r.buf[i*size]
		r.vectors[i].SetLen(size)
		h := &r.messages[i].header
		h.Iov = &r.vectors[i]
		h.SetIovlen(1)
		if timestamps {
			h.Control = &r.control[i*controlLen]
		}
	}
	r.used = batchLen
	return r
}

// receive reads up to batchLen datagrams without blocking and returns their number.
func (r *receiver) receive(fd int) int {
	if len(r.control) > 0 {
		for i := range r.messages[:r.used] {
			r.messages[i].header.SetControllen(controlLen)
		}
	}
	// With MSG_TRUNC the kernel reports the full length of a truncated datagram. The
	// call never blocks, so it can bypass the scheduler.
	messages := unsafe.Pointer(&r.messages) //nolint:gosec // G103: x/sys has no such call
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVMMSG, uintptr(fd), uintptr(messages),
		batchLen, unix.MSG_DONTWAIT|unix.MSG_TRUNC, 0, 0)
	if errno != 0 {
		r.used = 0
		return 0
	}
	r.used = int(n)
	return int(n)
}

// datagram returns the copied part of datagram i and its length on the wire.
func (r *receiver) datagram(i int) (b []byte, wire int) {
	wire = int(r.messages[i].length)
	return r.buf[i*r.size:][:min(wire, r.size)], wire
}

// arrival returns the receive timestamp of datagram i in Unix nanoseconds, or 0 if
// there is none.
func (r *receiver) arrival(i int) int64 {
	if len(r.control) == 0 {
		return 0
	}
	b := r.control[i*controlLen:][:r.messages[i].header.Controllen]
	if len(b) < unix.CmsgSpace(int(unsafe.Sizeof(unix.Timespec{}))) {
		return 0
	}
	h := (*unix.Cmsghdr)(unsafe.Pointer(&b[0])) //nolint:gosec // G103: the length is checked above
	if h.Level != unix.SOL_SOCKET || h.Type != unix.SCM_TIMESTAMPNS {
		return 0
	}
	ts := (*unix.Timespec)(unsafe.Pointer(&b[unix.CmsgLen(0)])) //nolint:gosec // G103: the length is checked above
	return ts.Nano()
}
