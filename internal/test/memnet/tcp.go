package memnet

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"time"
)

// parseAddress parses IP:PORT or :PORT. The network has no names.
func parseAddress(address string) (netip.AddrPort, error) {
	if strings.HasPrefix(address, ":") {
		address = "127.0.0.1" + address
	}
	return netip.ParseAddrPort(address)
}

// Listen opens a TCP listener.
func (h *Host) Listen(_ context.Context, network, address string) (net.Listener, error) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	at, err := parseAddress(address)
	if err == nil {
		at, err = bind(n, n.listeners, at)
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Err: err}
	}
	n.listeners[at] = &listener{host: h, at: at}
	return n.listeners[at], nil
}

// DialContext opens a TCP connection. That takes a round trip between two sites, and waits
// for the end of a partition.
func (h *Host) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	at, err := parseAddress(address)
	for start := time.Now(); err == nil; err = ctx.Err() {
		l, now := n.listeners[at], time.Now()
		if l == nil || h.crashed {
			n.wait(now, ctx.Done(), now.Add(latency))
			err = os.NewSyscallError("connect", syscall.ECONNREFUSED)
			break
		}
		p := path{h, l.host}
		opened := start.Add(2 * p.distance())
		if hasCome(opened) && !p.isCutEitherWay() {
			return l.connect(h), nil
		}
		n.wait(now, ctx.Done(), opened)
	}
	return nil, &net.OpError{Op: "dial", Net: network, Err: err}
}

type listener struct {
	host *Host
	at   netip.AddrPort

	// The network's mutex guards these.
	backlog []*conn
	closed  bool
	changed signal
}

// connect queues a connection for Accept, and returns the client's end.
func (l *listener) connect(from *Host) *conn {
	n := from.network
	source, _ := bind(n, n.listeners, netip.AddrPort{}) // port 0 is always free
	client := &conn{network: n, at: source, path: path{from, l.host}}
	server := &conn{network: n, at: l.at, path: path{l.host, from}, peer: client}
	client.peer = server
	n.conns[client], n.conns[server] = struct{}{}, struct{}{}
	l.backlog = append(l.backlog, server)
	l.changed.notify()
	return client
}

func (l *listener) Accept() (net.Conn, error) {
	n := l.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	for ; !l.closed; n.wait(time.Now(), l.changed.next()) {
		if len(l.backlog) > 0 {
			c := l.backlog[0]
			l.backlog = l.backlog[1:]
			return c, nil
		}
	}
	return nil, net.ErrClosed
}

func (l *listener) Close() error {
	n := l.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners[l.at] == l {
		delete(n.listeners, l.at)
	}
	for _, c := range l.backlog {
		c.fail(net.ErrClosed)
	}
	l.backlog, l.closed = nil, true
	l.changed.notify()
	return nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

// conn is one end of a TCP connection.
type conn struct {
	endpoint
	path    path
	peer    *conn
	resetAt time.Time // when a write learns that the peer has closed; zero before such a write
}

func (c *conn) Read(b []byte) (n int, err error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if err := c.awaitPacket(c.path.reversed().isOpen); err != nil {
		return 0, &net.OpError{Op: "read", Net: "tcp", Err: err}
	}
	if c.inbox[0].data == nil {
		return 0, io.EOF
	}
	for n < len(b) && len(c.inbox) > 0 && c.inbox[0].data != nil && hasCome(c.inbox[0].due) {
		p := &c.inbox[0]
		copied := copy(b[n:], p.data)
		n, p.data = n+copied, p.data[copied:]
		if len(p.data) == 0 {
			c.inbox = c.inbox[1:]
		}
	}
	if c.size >= bufferSize {
		c.peer.changed.notify()
	}
	c.size -= n
	return n, nil
}

func (c *conn) Write(b []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if err := c.awaitRoom(); err != nil {
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: err}
	}
	switch {
	case c.peer.err == nil && len(b) > 0:
		c.send(bytes.Clone(b))
		c.path.count(len(b))
	case c.peer.err != nil && c.resetAt.IsZero():
		c.resetAt = c.path.arrival()
	}
	return len(b), nil
}

// awaitRoom waits until the peer's inbox is not full.
func (c *conn) awaitRoom() error {
	for {
		now := time.Now()
		switch {
		case c.err != nil:
			return c.err
		case hasCome(c.writeDeadline):
			return os.ErrDeadlineExceeded
		case hasCome(c.resetAt) && c.path.reversed().isOpen():
			return syscall.EPIPE
		case c.peer.size < bufferSize:
			return nil
		}
		c.network.wait(now, c.changed.next(), c.writeDeadline)
	}
}

func (c *conn) send(data []byte) {
	c.peer.inbox = append(c.peer.inbox, packet{data: data, due: c.path.arrival()})
	c.peer.size += len(data)
	if len(c.peer.inbox) == 1 || data == nil {
		c.peer.changed.notify()
	}
}

// fail ends this side with err. The peer reads what was sent before, and then io.EOF.
func (c *conn) fail(err error) {
	if c.err == nil {
		c.send(nil)
	}
	c.err, c.inbox, c.size = err, nil, 0
	delete(c.network.conns, c)
	c.changed.notify()
}

func (c *conn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.fail(net.ErrClosed)
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.at) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.peer.at) }
