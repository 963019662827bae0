package mux

import (
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/transport/v5/deadline"

	"github.com/sluicemedia/sluice/internal/base/udp"
)

// MaxDatagram is the size of the largest datagram that is read. Media and handshake
// datagrams are below 1500 bytes.
const MaxDatagram = udp.MaxDatagram

// datagram is a received datagram in a pooled buffer.
type datagram struct {
	buf  *[MaxDatagram]byte
	n    int
	from netip.AddrPort
	to   netip.Addr // local address; zero if unknown
}

// bufferPool recycles datagram buffers.
type bufferPool struct{ pool sync.Pool }

func (p *bufferPool) get() *[MaxDatagram]byte {
	if b, ok := p.pool.Get().(*[MaxDatagram]byte); ok {
		return b
	}
	return new([MaxDatagram]byte)
}

func (p *bufferPool) put(b *[MaxDatagram]byte) { p.pool.Put(b) }

// Pipe is a net.PacketConn that reads the datagrams pushed into it. It carries the
// publishers' share of the media socket, and a viewer's DTLS handshake. It also
// implements ice.AddrPortReaderWriter, so that pion/ice does not allocate an address
// per packet.
type Pipe struct {
	local   *net.UDPAddr
	write   func(b []byte, to netip.AddrPort) (int, error)
	buffers *bufferPool
	in      chan datagram // when it is full, datagrams are dropped
	// Limit, if positive, is the number of datagrams after which reads return
	// net.ErrClosed. Set it before the first read.
	Limit int

	readable *deadline.Deadline
	muted    atomic.Bool
	closed   chan struct{}
	once     sync.Once
}

// NewPipe returns a Pipe that has the address of m, queues up to depth datagrams and sends
// with write.
func NewPipe(m *Mux, depth int, write func([]byte, netip.AddrPort) (int, error)) *Pipe {
	return newPipe(depth, m.local, &m.buffers, write)
}

// newPipe returns a Pipe that queues up to depth datagrams.
func newPipe(depth int, local *net.UDPAddr, b *bufferPool, write func([]byte, netip.AddrPort) (int, error)) *Pipe {
	return &Pipe{
		local: local, write: write, buffers: b,
		in:       make(chan datagram, depth),
		readable: deadline.New(),
		closed:   make(chan struct{}),
	}
}

// Push queues a copy of b. It reports false if the datagram was dropped.
func (p *Pipe) Push(b []byte, from netip.AddrPort) bool { return p.pushTo(b, from, netip.Addr{}) }

// pushTo is like Push but also records the local address that b was sent to.
func (p *Pipe) pushTo(b []byte, from netip.AddrPort, to netip.Addr) bool {
	d := datagram{buf: p.buffers.get(), from: from, to: to}
	d.n = copy(d.buf[:], b)
	select {
	case <-p.closed:
	case p.in <- d:
		return true
	default:
	}
	p.buffers.put(d.buf)
	return false
}

// Len returns the number of queued datagrams.
func (p *Pipe) Len() int { return len(p.in) }

// Closed returns a channel that is closed when the Pipe is.
func (p *Pipe) Closed() <-chan struct{} { return p.closed }

// Expired returns a channel that is closed when the read deadline passes.
func (p *Pipe) Expired() <-chan struct{} { return p.readable.Done() }

// Mute makes the Pipe discard all later writes.
func (p *Pipe) Mute() { p.muted.Store(true) }

// ReadFromAddrPort implements ice.AddrPortReaderWriter.
func (p *Pipe) ReadFromAddrPort(b []byte) (int, netip.AddrPort, error) {
	n, from, _, err := p.read(b)
	return n, from, err
}

// read returns the next datagram, its sender and its local address.
func (p *Pipe) read(b []byte) (int, netip.AddrPort, netip.Addr, error) {
	if p.Limit < 0 {
		return 0, netip.AddrPort{}, netip.Addr{}, net.ErrClosed
	}
	select {
	case d := <-p.in:
		if p.Limit > 0 {
			p.Limit--
			if p.Limit == 0 {
				p.Limit = -1
			}
		}
		n := copy(b, d.buf[:d.n])
		p.buffers.put(d.buf)
		return n, d.from, d.to, nil
	case <-p.readable.Done():
		return 0, netip.AddrPort{}, netip.Addr{}, os.ErrDeadlineExceeded
	case <-p.closed:
		return 0, netip.AddrPort{}, netip.Addr{}, net.ErrClosed
	}
}

// ReadFrom implements net.PacketConn.
func (p *Pipe) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := p.ReadFromAddrPort(b)
	if err != nil {
		return 0, nil, err
	}
	return n, net.UDPAddrFromAddrPort(from), nil
}

// WriteToAddrPort implements ice.AddrPortReaderWriter.
func (p *Pipe) WriteToAddrPort(b []byte, to netip.AddrPort) (int, error) {
	if p.muted.Load() {
		return len(b), nil
	}
	return p.write(b, to)
}

// WriteTo implements net.PacketConn.
func (p *Pipe) WriteTo(b []byte, to net.Addr) (int, error) {
	a, ok := to.(*net.UDPAddr)
	if !ok {
		return 0, &net.AddrError{Err: "not a UDP address", Addr: to.String()}
	}
	return p.WriteToAddrPort(b, a.AddrPort())
}

// Close ends reading; the media socket stays open.
func (p *Pipe) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

// LocalAddr returns the address of the media socket.
func (p *Pipe) LocalAddr() net.Addr { return p.local }

// SetDeadline implements net.PacketConn.
func (p *Pipe) SetDeadline(t time.Time) error { return p.SetReadDeadline(t) }

// SetReadDeadline implements net.PacketConn.
func (p *Pipe) SetReadDeadline(t time.Time) error {
	p.readable.Set(t)
	return nil
}

// SetWriteDeadline does nothing. UDP writes rarely block, and a deadline would affect
// all users of the socket.
func (p *Pipe) SetWriteDeadline(time.Time) error { return nil }
