package turnsrv

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/pending"
	"github.com/sluicemedia/sluice/internal/base/udp"
)

// transport is the connection under a packetConn: a UDP socket or one TCP or TLS
// connection.
type transport interface {
	// read calls handle for each message until it returns false. Any error is final.
	read(handle udp.Handler) error
	// write sends one message from a local address. It does not block for long or
	// retain b, and returns false if it dropped the message.
	write(b []byte, to netip.AddrPort, local netip.Addr) bool
	isStream() bool   // true for TCP and TLS, where ChannelData is padded
	closeAfterFlush() // closes a connection after pending writes; does nothing on a shared UDP socket
	local() net.Addr
	Close() error
}

// datagramConn is the part of udp.Conn that reports and selects local addresses.
type datagramConn interface {
	ReadDatagram(b []byte) (n int, from netip.AddrPort, local netip.Addr, err error)
	WriteDatagram(b []byte, to netip.AddrPort, local netip.Addr) error
}

// socket is a UDP socket.
type socket struct {
	net.PacketConn
	fast   datagramConn
	reader interface{ Read(udp.Handler) error }
}

// socketBatch is the maximum number of datagrams that one system call reads from clients.
const socketBatch = 32

func newSocket(c net.PacketConn) *socket {
	if plain, ok := c.(*net.UDPConn); ok {
		if wrapped, err := udp.NewConn(plain); err == nil { // otherwise the first read reports the error
			c = wrapped
		}
	}
	if conn, ok := c.(*udp.Conn); ok {
		return &socket{c, conn, udp.NewReader(conn, socketBatch)}
	}
	fast, ok := c.(datagramConn)
	if !ok {
		fast = datagramAdapter{c}
	}
	return &socket{c, fast, &datagramReader{conn: fast}}
}

func (s *socket) read(handle udp.Handler) error {
	failed := 0
	counted := func(b []byte, from netip.AddrPort, local netip.Addr) bool {
		failed = 0
		return handle(b, from, local)
	}
	for ; ; failed++ {
		// Other errors usually concern an earlier send and are ignored. A broken socket
		// returns nothing but errors, so give up after maxReadErrors in a row.
		if err := s.reader.Read(counted); err == nil || errors.Is(err, net.ErrClosed) || errors.Is(err, io.EOF) || failed == maxReadErrors {
			return err
		}
	}
}

const maxReadErrors = 10_000

func (s *socket) write(b []byte, to netip.AddrPort, local netip.Addr) bool {
	return s.fast.WriteDatagram(b, to, local) == nil
}

func (s *socket) isStream() bool   { return false }
func (s *socket) closeAfterFlush() {}
func (s *socket) local() net.Addr  { return s.LocalAddr() }

// datagramReader is like udp.Reader, for a connection that is not a socket of its own.
type datagramReader struct {
	conn   datagramConn
	buffer [udp.MaxDatagram]byte
}

func (r *datagramReader) Read(handle udp.Handler) error {
	for {
		n, from, local, err := r.conn.ReadDatagram(r.buffer[:])
		if err != nil || !handle(r.buffer[:n], from, local) {
			return err
		}
	}
}

// datagramAdapter adapts a plain net.PacketConn to datagramConn.
type datagramAdapter struct{ net.PacketConn }

func (c datagramAdapter) ReadDatagram(b []byte) (int, netip.AddrPort, netip.Addr, error) {
	n, from, err := c.ReadFrom(b)
	return n, addrPort(from), netip.Addr{}, err
}

func (c datagramAdapter) WriteDatagram(b []byte, to netip.AddrPort, _ netip.Addr) error {
	_, err := c.WriteTo(b, net.UDPAddrFromAddrPort(to))
	return err
}

// addrPort converts a UDP or TCP address. It returns the zero AddrPort for other types.
func addrPort(a net.Addr) netip.AddrPort {
	switch a := a.(type) {
	case *net.UDPAddr:
		return a.AddrPort()
	case *net.TCPAddr:
		return a.AddrPort()
	default:
		return netip.AddrPort{}
	}
}

// streamConn is a TCP or TLS connection. Outgoing messages are queued in pending for
// writeLoop, so that a slow client does not block the sender.
type streamConn struct {
	net.Conn
	from      netip.AddrPort
	subnet    netip.Addr
	opened    time.Time
	idle      time.Duration
	idleTimer *time.Timer    // runs while there is no allocation, and closes the connection after idle
	entry     *pending.Entry // nil unless the listener awaits an admission
	memory    pending.Charge
	in        []byte // bytes read but not yet parsed
	buffer    [4096]byte
	deadline  time.Time // the current read deadline

	mu      sync.Mutex // guards the rest
	pending []byte
	spare   int  // capacity of the buffer that writeLoop holds
	closing bool // no more writes are accepted
	ended   bool
	wake    chan struct{} // capacity 1
}

const (
	// maxPending holds about a second of high-quality video. Messages that do not fit
	// are dropped.
	maxPending = 1 << 20
	// minPending replaces maxPending while the client has to give way. No larger buffer is kept.
	minPending = 128 << 10
	// streamSize estimates the bytes of a connection's goroutines and read buffer.
	streamSize = 20 << 10
	// maxUnadmitted replaces maxPending until the first allocation.
	maxUnadmitted = 16 << 10
	// writeTimeout limits each write of the pending data.
	writeTimeout = 10 * time.Second
	// allocatedIdleTimeout is longer than the interval at which clients refresh an
	// allocation.
	allocatedIdleTimeout = 15 * time.Minute
)

func newStreamConn(c net.Conn, idle time.Duration) *streamConn {
	sc := &streamConn{Conn: c, from: addrPort(c.RemoteAddr()), idle: idle, entry: pending.Of(c), wake: make(chan struct{}, 1)}
	sc.subnet, sc.opened = fairshare.Subnet(sc.from.Addr()), time.Now()
	end := func() { _ = sc.closeRaw() } // the reader gets an error and calls Close
	sc.memory = sc.entry.Charge(streamSize, end)
	sc.idleTimer = time.AfterFunc(idle, end)
	return sc
}

// restartIdleTimer gives the client the idle time to create another allocation.
func (sc *streamConn) restartIdleTimer() {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if !sc.ended {
		sc.idleTimer.Reset(sc.idle)
	}
}

var errFrame = errors.New("turnsrv: neither STUN nor channel data")

// frameSize returns the length of the message at the start of b, or 0 if b is too short
// to tell.
func frameSize(b []byte) (int, error) {
	if len(b) < channelSize {
		return 0, nil
	}
	n := int(binary.BigEndian.Uint16(b[2:]))
	switch b[0] >> 6 {
	case 0:
		n += headerSize
	case 1:
		n = (channelSize + n + 3) &^ 3
	default:
		return 0, errFrame
	}
	if n > maxFrame {
		return 0, errFrame
	}
	return n, nil
}

// maxFrame is the largest message that pion reads.
const maxFrame = 1599

func (sc *streamConn) read(handle udp.Handler) error {
	for {
		n, err := frameSize(sc.in)
		if err != nil {
			return err
		}
		if n > 0 && n <= len(sc.in) {
			message := sc.in[:n:n]
			sc.in = sc.in[n:]
			if !handle(message, sc.from, netip.Addr{}) {
				return nil
			}
		} else if err := sc.fill(); err != nil {
			return err
		}
	}
}

// fill reads more data. It extends the deadline only occasionally, not on every read.
func (sc *streamConn) fill() error {
	limit := max(sc.idle, allocatedIdleTimeout)
	if now := time.Now(); sc.deadline.IsZero() || sc.deadline.Sub(now) < limit*3/4 {
		sc.deadline = now.Add(limit)
		if err := sc.SetReadDeadline(sc.deadline); err != nil {
			return err
		}
	}
	kept := copy(sc.buffer[:], sc.in)
	n, err := sc.Read(sc.buffer[kept:])
	sc.in = sc.buffer[:kept+n]
	if n > 0 {
		return nil
	}
	return err
}

func (sc *streamConn) write(b []byte, _ netip.AddrPort, _ netip.Addr) bool {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	limit := min(maxPending, max(sc.memory.Allowance(), minPending))
	if size := int64(len(sc.pending) + len(b)); sc.closing || size > limit || size > maxUnadmitted && sc.entry.IsPending() {
		return false
	}
	sc.pending = append(sc.pending, b...)
	sc.charge()
	sc.wakeWriter()
	return true
}

// charge updates the queue's account. sc.mu must be held.
func (sc *streamConn) charge() { sc.memory.SetQueue(cap(sc.pending) + sc.spare) }

// wakeWriter signals writeLoop. sc.mu must be held, and the connection must not be
// closed.
func (sc *streamConn) wakeWriter() {
	select {
	case sc.wake <- struct{}{}:
	default:
	}
}

// writeLoop writes the pending data until the connection is closed.
func (sc *streamConn) writeLoop() {
	var out []byte
	for range sc.wake {
		sc.mu.Lock()
		out, sc.pending = sc.pending, out[:0]
		sc.spare = cap(out)
		closing := sc.closing
		sc.mu.Unlock()
		err := sc.SetWriteDeadline(time.Now().Add(writeTimeout))
		if err == nil && len(out) > 0 {
			_, err = sc.Write(out)
		}
		if err != nil || closing {
			_ = sc.closeRaw() // the reader gets an error and closes wake
		}
		if int64(cap(out)) > min(minPending, sc.memory.Allowance()) {
			out = nil
			sc.mu.Lock()
			sc.spare = 0
			sc.charge()
			sc.mu.Unlock()
		}
	}
}

// closeAfterFlush closes the connection once the pending data is written.
func (sc *streamConn) closeAfterFlush() {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if !sc.closing {
		sc.closing = true
		sc.wakeWriter()
	}
}

// closeRaw closes the TCP connection first, because a TLS close_notify could block. The layers
// above it must be closed too: the listener counts the connection until then.
func (sc *streamConn) closeRaw() error {
	c := sc.Conn
	for {
		outer, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		c = outer.NetConn()
	}
	err := c.Close()
	_ = sc.Conn.Close() // reports that it is closed
	return err
}

// Close closes the connection and stops writeLoop.
func (sc *streamConn) Close() error {
	sc.mu.Lock()
	sc.closing = true
	if !sc.ended {
		sc.ended = true
		sc.idleTimer.Stop()
		close(sc.wake)
	}
	sc.mu.Unlock()
	sc.memory.Close()
	return sc.closeRaw()
}

func (sc *streamConn) isStream() bool  { return true }
func (sc *streamConn) local() net.Addr { return sc.LocalAddr() }
