package udp

import (
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/sluicemedia/sluice/internal/base/errno"
)

// Limits of a queue in front of a full socket.
const (
	// MaxWait is how long a datagram may wait before it is dropped.
	MaxWait = 500 * time.Millisecond
	// MaxQueued is how many bytes may wait.
	MaxQueued = 8 << 20
	// RetryInterval is the time between attempts to send. POLLOUT is no substitute:
	// Linux reports it only when half of the buffer is free, and one unreachable
	// neighbor can hold that much.
	RetryInterval = time.Millisecond
)

// Socket is a *net.UDPConn, or a socket of a simulated network.
type Socket interface {
	net.PacketConn
	ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error)
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
}

// Conn is a UDP socket that reports and selects the local address of each
// datagram. The local address is zero if the socket is bound to a single one.
// One goroutine may read; any number may write.
type Conn struct {
	Socket
	UDPConn *net.UDPConn // the same socket, until Coalesce; nil if it is simulated
	control []byte       // control data of the datagram being read; nil if local addresses are not reported
	queues  bool         // datagrams wait while the send buffer is full
	shared  SharedDrops[netip.AddrPort]

	mu      sync.Mutex // guards the fields below
	sender  *sender    // nil if the socket is simulated
	queue   []queuedDatagram
	data    []byte // payloads of the queued datagrams, in order
	retry   *time.Timer
	dropped uint64
}

// queuedDatagram is a datagram that waits for room in the send buffer.
type queuedDatagram struct {
	size  int
	to    netip.AddrPort
	local netip.Addr
	since time.Time
}

// NewConn wraps a server's socket.
func NewConn(c Socket) (*Conn, error) {
	conn, err := NewClientConn(c)
	if err != nil || conn.UDPConn == nil {
		return conn, err
	}
	conn.queues = true
	// A system that refuses the option replies from the address of its routes.
	if at, ok := c.LocalAddr().(*net.UDPAddr); ok && at.IP.IsUnspecified() && conn.sender.reportDestinations() == nil {
		conn.control = make([]byte, ControlSize)
	}
	return conn, nil
}

// NewClientConn wraps a socket of which a process may have thousands. It reports no
// local addresses and has no queue: a write fails while the send buffer is full.
func NewClientConn(socket Socket) (*Conn, error) {
	c, ok := socket.(*net.UDPConn)
	if !ok {
		return &Conn{Socket: socket}, nil
	}
	s, err := newSender(c)
	if err != nil {
		return nil, fmt.Errorf("udp: %w", err)
	}
	return &Conn{Socket: c, UDPConn: c, sender: s}, nil
}

// ReadDatagram reads a datagram and returns the local address that it was sent to.
func (c *Conn) ReadDatagram(b []byte) (n int, from netip.AddrPort, local netip.Addr, err error) {
	if c.control == nil {
		n, from, err = c.ReadFromUDPAddrPort(b)
		return n, from, netip.Addr{}, err
	}
	n, size, _, from, err := c.UDPConn.ReadMsgUDPAddrPort(b, c.control)
	if err != nil {
		return 0, from, netip.Addr{}, err
	}
	return n, from, Destination(c.control[:size]), nil
}

// WriteDatagram sends a datagram from a local address; with the zero address the
// routes select one. If the send buffer is full, a copy is queued for up to MaxWait.
func (c *Conn) WriteDatagram(b []byte, to netip.AddrPort, local netip.Addr) error {
	if c.UDPConn == nil {
		_, err := c.WriteToUDPAddrPort(b, to)
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.queue) == 0 {
		if err := c.sender.send(b, to, local); !c.queues || !errno.Is(err, syscall.EAGAIN) {
			return err
		}
		c.retry = time.AfterFunc(RetryInterval, c.sendQueued)
	}
	now := time.Now()
	if len(c.data)+len(b) > MaxQueued {
		c.shared.Add(to, 1, now)
		return syscall.ENOBUFS
	}
	c.queue, c.data = append(c.queue, queuedDatagram{len(b), to, local, now}), append(c.data, b...)
	return nil
}

// sendQueued sends as much of the queue as the socket accepts.
func (c *Conn) sendQueued() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for ; len(c.queue) > 0; c.queue = c.queue[1:] {
		q := c.queue[0]
		if now.Sub(q.since) > MaxWait {
			c.dropped++
			c.shared.Add(q.to, 1, now)
		} else if errno.Is(c.sender.send(c.data[:q.size], q.to, q.local), syscall.EAGAIN) {
			c.retry.Reset(RetryInterval)
			return
		}
		c.data = c.data[q.size:]
	}
	c.queue, c.data = nil, nil
}

// Expired returns how many queued datagrams were dropped after MaxWait.
func (c *Conn) Expired() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dropped
}

// SharedDrops returns how many datagrams were dropped while those of another
// destination were dropped too.
func (c *Conn) SharedDrops() uint64 { return c.shared.Count() }

// Close closes the socket and discards the queue.
func (c *Conn) Close() error {
	err := c.Socket.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.retry != nil {
		c.retry.Stop()
	}
	c.queue, c.data = nil, nil
	return err
}
