package session

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// unboundTimeout is how long a connection may take until a check with the
	// credentials of a session has come by it.
	unboundTimeout = 10 * time.Second
	// MaxUnbound bounds those connections, and maxStrangersEach those of one address.
	MaxUnbound        = 1024
	maxUnboundPerAddr = 64
	// idleTimeout ends a connection by which nothing comes: who uses it sends consent
	// checks (RFC 7675).
	idleTimeout = 45 * time.Second

	// tcpQueue bounds what waits for a slow connection. Beyond tcpKeyframe it may
	// wait for tcpPatience only: who sees pictures that late wants newer ones.
	tcpQueue    = 1 << 20
	tcpKeyframe = 128 << 10
	tcpMaxDelay = 400 * time.Millisecond
	// flushTimeout is how long a connection that ends may take for its last bytes.
	flushTimeout = time.Second
	frameHeader  = 2 // RFC 4571 section 2: the length of the datagram
)

// tcpConn is one ICE-TCP connection (RFC 6544): datagrams in frames. What is sent
// waits in a queue that a goroutine of its own writes, so that a slow peer holds
// nobody up.
type tcpConn struct {
	conn net.Conn
	wake chan struct{} // capacity 1

	mu     sync.Mutex // guards what follows
	queue  []byte     // frames
	since  time.Time  // when the first of them came
	ending bool       // nothing more is taken
	// dropped counts datagrams that found no room.
	dropped atomic.Uint64
}

// WriteDatagram implements egress.DatagramWriter.
func (c *tcpConn) WriteDatagram(b []byte) bool {
	now := time.Now()
	c.mu.Lock()
	full := len(c.queue)+frameHeader+len(b) > tcpQueue || len(c.queue) > tcpKeyframe && now.Sub(c.since) > tcpMaxDelay
	if c.ending || full || len(b) > MaxDatagram {
		c.mu.Unlock()
		c.dropped.Add(1)
		return false
	}
	first := len(c.queue) == 0
	if first {
		c.since = now
	}
	c.queue = append(binary.BigEndian.AppendUint16(c.queue, uint16(len(b))), b...)
	c.mu.Unlock()
	if first {
		c.signal()
	}
	return true
}

func (c *tcpConn) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// stalledAfter is how long a connection may take nothing until it stands still.
const stalledAfter = 2500 * time.Millisecond

// Stalled tells whether the connection has taken nothing for a while.
func (c *tcpConn) Stalled(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.queue) > 0 && now.Sub(c.since) >= stalledAfter
}

// end lets the connection go once all that waits is written. Who does not read is
// not waited for: the deadline holds for what is being written, too.
func (c *tcpConn) end() {
	c.mu.Lock()
	if !c.ending {
		c.ending = true
		_ = c.conn.SetWriteDeadline(time.Now().Add(flushTimeout)) // fails on a closed one only, as Write does then
	}
	c.mu.Unlock()
	c.signal()
}

// write writes what is queued until the connection ends, and closes it.
func (c *tcpConn) write() {
	defer func() { _ = c.conn.Close() }() // all that was to be said is said
	var out []byte
	for range c.wake {
		c.mu.Lock()
		out, c.queue = c.queue, out[:0]
		ending := c.ending
		c.mu.Unlock()
		if len(out) > 0 {
			if _, err := c.conn.Write(out); err != nil {
				c.mu.Lock()
				c.ending = true
				c.mu.Unlock()
				return
			}
		}
		if ending {
			return
		}
		if cap(out) > tcpKeyframe { // the next keyframe may take it again
			out = nil
		}
	}
}

// read hands on datagrams until the connection ends, and calls known once it
// belongs to a session.
func (c *tcpConn) read(p *Path, onBound func(), limit time.Duration) error {
	if err := c.conn.SetReadDeadline(time.Now().Add(limit)); err != nil {
		return err
	}
	in := newFrameReader(c.conn)
	var extended time.Time
	for {
		b, err := in.next()
		if err != nil {
			return err
		}
		p.Receive(b)
		// A deadline for each packet would cost more than reading it.
		if now := time.Now(); p.Bound() && now.Sub(extended) > time.Second {
			onBound()
			extended = now
			if err := c.conn.SetReadDeadline(now.Add(idleTimeout)); err != nil {
				return err
			}
		}
	}
}

// frameReader takes a stream apart.
type frameReader struct {
	from       io.Reader
	buf        [8 << 10]byte
	start, end int
}

func newFrameReader(from io.Reader) *frameReader { return &frameReader{from: from} }

var errFrame = errors.New("session: a frame longer than any datagram of ours")

// next returns the next datagram, which is valid until the call after it.
func (f *frameReader) next() ([]byte, error) {
	for {
		if buffered := f.buf[f.start:f.end]; len(buffered) >= frameHeader {
			size := int(binary.BigEndian.Uint16(buffered))
			if size > MaxDatagram {
				return nil, errFrame
			}
			if len(buffered) >= frameHeader+size {
				f.start += frameHeader + size
				return buffered[frameHeader : frameHeader+size], nil
			}
		}
		if len(f.buf)-f.start < frameHeader+MaxDatagram || f.start == f.end {
			f.end = copy(f.buf[:], f.buf[f.start:f.end])
			f.start = 0
		}
		n, err := f.from.Read(f.buf[f.end:])
		if n == 0 && err != nil {
			return nil, err
		}
		f.end += n
	}
}

// TCPServer are the ICE-TCP connections of a Table.
type TCPServer struct {
	serving sync.WaitGroup

	mu     sync.Mutex // guards what follows
	closed bool
	conns  map[*tcpConn]struct{}
	// Those that belong to no session yet.
	unbound int
	from    map[netip.Addr]int
}

// add tells whether one more is let in.
func (t *TCPServer) add(c *tcpConn, from netip.Addr) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || t.unbound >= MaxUnbound || t.from[from] >= maxUnboundPerAddr && !from.IsLoopback() {
		return false
	}
	if t.conns == nil {
		t.conns, t.from = make(map[*tcpConn]struct{}), make(map[netip.Addr]int)
	}
	t.conns[c] = struct{}{}
	t.unbound++
	t.from[from]++
	t.serving.Add(1)
	return true
}

// release takes a connection from the strangers: it belongs to a session, or is gone.
func (t *TCPServer) release(from netip.Addr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unbound--
	if t.from[from]--; t.from[from] == 0 {
		delete(t.from, from)
	}
}

func (t *TCPServer) remove(c *tcpConn) {
	t.mu.Lock()
	delete(t.conns, c)
	t.mu.Unlock()
	t.serving.Done()
}

// close ends all of them, which may take as long as their last bytes.
func (t *TCPServer) close() {
	t.mu.Lock()
	t.closed = true
	for c := range t.conns {
		c.end()
	}
	t.mu.Unlock()
	t.serving.Wait()
}

// ServeTCP serves an ICE-TCP connection until it ends, and closes it. That is when
// its session ends, when the peer closes it, or after some seconds when it belongs to none.
func (t *Table) ServeTCP(c net.Conn) {
	var peer netip.AddrPort
	if addr, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		peer = netip.AddrPortFrom(addr.AddrPort().Addr().Unmap(), addr.AddrPort().Port())
	}
	conn := &tcpConn{conn: c, wake: make(chan struct{}, 1)}
	if !peer.IsValid() || !t.tcp.add(conn, peer.Addr()) {
		_ = c.Close() // nothing was said yet
		return
	}
	defer t.tcp.remove(conn)
	release := sync.OnceFunc(func() { t.tcp.release(peer.Addr()) })
	defer release()
	tuneTCP(c)
	var writing sync.WaitGroup
	writing.Go(conn.write)
	path := t.OpenPath(PathConfig{Peer: peer, Transport: TransportTCP, Writer: conn, Ended: conn.end})
	err := conn.read(path, release, t.strangerLimit)
	path.Close()
	conn.end()
	writing.Wait()
	t.log.Debug("ICE-TCP connection ended", "peer", peer, "err", err, "dropped", conn.dropped.Load())
}
