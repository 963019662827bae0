package udp

import (
	"errors"
	"net/netip"
	"runtime"
)

// MaxDatagram is the size to which a Reader truncates datagrams.
const MaxDatagram = 2048

// Handler receives a datagram, its unmapped sender and the local address that it was
// sent to, which is zero if the socket has only one. It may change b, which is valid
// until the Reader continues. It returns false to make Read return.
//
// A Handler must not close the socket, because Close waits for the Read that called it.
type Handler func(b []byte, from netip.AddrPort, local netip.Addr) (more bool)

// Reader reads a socket without allocating, in batches where the system allows it. It
// is not safe for concurrent use.
type Reader struct {
	// OnActive, if not nil, is called with true before the Reader takes datagrams from
	// the socket, and with false when it has found the socket empty or has failed.
	// Only a Reader that reads in batches can tell, so others never call it.
	OnActive func(active bool)

	conn   *Conn
	batch  *batch // nil if datagrams are read singly
	buffer []byte // for reading singly
}

// NewReader returns a Reader that takes up to size datagrams, at least 2, in one system
// call. It holds MaxDatagram bytes for each.
func NewReader(c *Conn, size int) *Reader {
	if c.UDPConn == nil {
		return &Reader{conn: c}
	}
	return &Reader{conn: c, batch: newBatch(c, max(size, 2))}
}

// Read calls handle for each datagram until it returns false or a read fails. The error
// is net.ErrClosed once the socket is closed. Otherwise the caller may call Read again,
// which continues with the next datagram.
func (r *Reader) Read(handle Handler) error {
	if r.batch != nil {
		if err := r.batch.read(handle, r.OnActive); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		r.batch = nil
	}
	return r.readEach(handle)
}

// readEach is the portable implementation of Read. It makes one system call per
// datagram, plus an unsuccessful one before each wait.
func (r *Reader) readEach(handle Handler) error {
	if r.buffer == nil {
		size := MaxDatagram
		if runtime.GOOS == "windows" {
			// Windows reports a truncated datagram as a socket error, which any remote
			// host could trigger.
			size = 1 << 16
		}
		r.buffer = make([]byte, size)
	}
	for {
		n, from, local, err := r.conn.ReadDatagram(r.buffer)
		if err != nil {
			return err
		}
		if !handle(r.buffer[:min(n, MaxDatagram)], netip.AddrPortFrom(from.Addr().Unmap(), from.Port()), local) {
			return nil
		}
	}
}
