package mux

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/pending"
)

const (
	// unboundTimeout is how long a connection may stay open before it delivers a check
	// with the credentials of a session.
	unboundTimeout = 10 * time.Second
	// idleTimeout closes a connection that receives nothing. An active peer sends
	// consent checks (RFC 7675).
	idleTimeout = 45 * time.Second

	// tcpQueue limits the bytes queued for a slow connection. A queue longer than
	// tcpKeyframe bytes also drops datagrams once it is older than tcpMaxDelay, because
	// video that late is no longer useful.
	tcpQueue    = 1 << 20
	tcpKeyframe = 128 << 10
	tcpMaxDelay = 400 * time.Millisecond
	// tcpConnSize estimates the bytes of a connection's goroutines and read buffer.
	tcpConnSize = 24 << 10
	// flushTimeout is how long a closing connection may take to write its queue.
	flushTimeout = time.Second
	frameHeader  = 2 // size of the length prefix (RFC 4571 section 2)
)

// tcpConn is one ICE-TCP connection (RFC 6544), which carries framed datagrams. A
// dedicated goroutine writes the send queue, so that a slow peer blocks no sender.
type tcpConn struct {
	conn   net.Conn
	wake   chan struct{} // capacity 1
	memory pending.Charge

	mu     sync.Mutex // guards queue, spare, since and ending
	queue  []byte     // framed datagrams
	spare  int        // capacity of the buffer that write holds
	since  time.Time  // when the oldest of them was queued
	ending bool       // no more datagrams are accepted
	// dropped counts the datagrams that were not queued.
	dropped atomic.Uint64
}

// WriteDatagram implements egress.DatagramWriter.
func (c *tcpConn) WriteDatagram(b []byte) bool {
	now := time.Now()
	c.mu.Lock()
	limit := min(tcpQueue, max(c.memory.Allowance(), tcpKeyframe))
	full := int64(len(c.queue)+frameHeader+len(b)) > limit || len(c.queue) > tcpKeyframe && now.Sub(c.since) > tcpMaxDelay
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
	c.charge()
	c.mu.Unlock()
	if first {
		c.signal()
	}
	return true
}

// charge updates the queue's account. c.mu is held.
func (c *tcpConn) charge() { c.memory.SetQueue(cap(c.queue) + c.spare) }

func (c *tcpConn) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// stalledAfter is how long queued data may wait before the connection counts as
// stalled.
const stalledAfter = 2500 * time.Millisecond

// Stalled reports whether queued data has waited for stalledAfter.
func (c *tcpConn) Stalled(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.queue) > 0 && now.Sub(c.since) >= stalledAfter
}

// end closes the connection once its queue is written. It does not wait for a peer that
// has stopped reading: the deadline also applies to a write in progress.
func (c *tcpConn) end() {
	c.mu.Lock()
	if !c.ending {
		c.ending = true
		_ = c.conn.SetWriteDeadline(time.Now().Add(flushTimeout)) // fails only if closed, and then so does Write
	}
	c.mu.Unlock()
	c.signal()
}

// write writes the queue until the connection ends, and then closes it.
func (c *tcpConn) write() {
	defer func() { _ = c.conn.Close() }() // nothing is left to send
	var out []byte
	for range c.wake {
		c.mu.Lock()
		out, c.queue = c.queue, out[:0]
		c.spare = cap(out)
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
		if int64(cap(out)) > min(tcpKeyframe, c.memory.Allowance()) { // do not keep a large buffer between keyframes
			out = nil
			c.mu.Lock()
			c.spare = 0
			c.charge()
			c.mu.Unlock()
		}
	}
}

// read passes datagrams to p until the connection ends. It admits the client once p
// belongs to a session. That must happen within limit.
func (c *tcpConn) read(p *Path, limit time.Duration) error {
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
		// Setting a deadline for every packet would cost more than reading it.
		if now := time.Now(); p.Bound() && now.Sub(extended) > time.Second {
			if err := c.memory.Check(); err != nil {
				return err
			}
			c.memory.Admit()
			extended = now
			if err := c.conn.SetReadDeadline(now.Add(idleTimeout)); err != nil {
				return err
			}
		}
	}
}

// frameReader splits a stream into RFC 4571 frames.
type frameReader struct {
	from       io.Reader
	buf        [8 << 10]byte
	start, end int
}

func newFrameReader(from io.Reader) *frameReader { return &frameReader{from: from} }

var errFrame = errors.New("session: frame exceeds the maximum datagram size")

// next returns the next datagram, which is valid until the following call.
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

// TCPServer serves the ICE-TCP connections of a Mux.
type TCPServer struct {
	// UnboundTimeout is how long a connection may belong to no session. Set it before the first Serve.
	UnboundTimeout time.Duration

	mux     *Mux
	serving sync.WaitGroup
	unbound pending.Set // the connections without a session that their listener does not count

	mu     sync.Mutex // guards the fields below
	closed bool
	conns  map[*tcpConn]struct{}
}

// NewTCPServer returns a server that passes the datagrams of its connections to m.
func NewTCPServer(m *Mux) *TCPServer { return &TCPServer{UnboundTimeout: unboundTimeout, mux: m} }

// Len returns the number of open connections.
func (t *TCPServer) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.conns)
}

// add registers a connection. It reports false if the server is closed.
func (t *TCPServer) add(c *tcpConn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	if t.conns == nil {
		t.conns = make(map[*tcpConn]struct{})
	}
	t.conns[c] = struct{}{}
	t.serving.Add(1)
	return true
}

func (t *TCPServer) remove(c *tcpConn) {
	t.mu.Lock()
	delete(t.conns, c)
	t.mu.Unlock()
	t.serving.Done()
}

// Close ends all connections and waits until they have flushed their queues.
func (t *TCPServer) Close() {
	t.mu.Lock()
	t.closed = true
	for c := range t.conns {
		c.end()
	}
	t.mu.Unlock()
	t.serving.Wait()
}

// Serve serves an ICE-TCP connection and then closes it. It returns when the
// connection's session ends, when the peer closes it, or after a few seconds if it
// belongs to no session.
func (t *TCPServer) Serve(c net.Conn) {
	var peer netip.AddrPort
	if addr, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		peer = netip.AddrPortFrom(addr.AddrPort().Addr().Unmap(), addr.AddrPort().Port())
	}
	tuneTCP(c)
	if !pending.Of(c).IsPending() {
		c = t.unbound.Track(c, nil)
	}
	conn := &tcpConn{conn: c, wake: make(chan struct{}, 1)}
	conn.memory = pending.Of(c).Charge(tcpConnSize, conn.end)
	defer conn.memory.Close()
	if !peer.IsValid() || !t.add(conn) {
		_ = c.Close() // nothing was sent yet
		return
	}
	defer t.remove(conn)
	var writing sync.WaitGroup
	writing.Go(conn.write)
	path := OpenPath(t.mux, &PathConfig{Peer: peer, Transport: TransportTCP, Writer: conn, Ended: conn.end})
	err := conn.read(path, t.UnboundTimeout)
	path.Close()
	conn.end()
	writing.Wait()
	t.mux.log.Debug("ICE-TCP connection ended", "peer", peer, "err", err, "dropped", conn.dropped.Load())
}
