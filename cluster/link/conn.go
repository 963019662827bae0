package link

import (
	"net"
	"time"
)

// deadPeerTimeout is how long an unresponsive connection survives. Keepalive probes
// enforce it on an idle connection, and TCP_USER_TIMEOUT on one with unacknowledged
// data.
const deadPeerTimeout = 2 * time.Second

var keepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 1}

// conn is a plaintext or TLS connection to an identified peer.
type conn struct {
	net.Conn
	node   string // the peer's name; empty if unknown
	peeked []byte // bytes consumed by peek, which Read returns first
}

func (c *conn) Read(b []byte) (int, error) {
	if len(c.peeked) > 0 && len(b) > 0 {
		n := copy(b, c.peeked)
		c.peeked = c.peeked[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

// NetConn returns the underlying connection, like [tls.Conn.NetConn], so that callers
// can set socket options.
func (c *conn) NetConn() net.Conn { return c.Conn }

// peek waits for the first byte and returns it without consuming it.
func (c *conn) peek() (byte, error) {
	var first [1]byte
	if n, err := c.Conn.Read(first[:]); n == 0 {
		return 0, err
	}
	c.peeked = first[:]
	return first[0], nil
}

// FromConn returns the name of the peer of a connection from [Port.Listener] or
// [Port.Dial]. With TLS the name comes from the peer's certificate; in plaintext it is
// not verified. It returns "" if the name is unknown.
func FromConn(c net.Conn) string {
	if c, ok := c.(*conn); ok {
		return c.node
	}
	return ""
}

// trackedConn is a TCP connection that Port.Close closes.
type trackedConn struct {
	net.Conn
	port *Port
}

// NetConn returns the underlying connection.
func (t *trackedConn) NetConn() net.Conn { return t.Conn }

// track registers c with the port. If the port is closed, it closes c and returns
// net.ErrClosed.
func (p *Port) track(c net.Conn) (*trackedConn, error) {
	if err := setUserTimeout(c); err != nil {
		p.log.Debug("failed to set the TCP user timeout of a cluster connection", "err", err)
	}
	t := &trackedConn{Conn: c, port: p}
	p.mu.Lock()
	closed := p.closed
	if !closed {
		p.conns[t] = struct{}{}
	}
	p.mu.Unlock()
	if closed {
		_ = c.Close() // never used
		return nil, net.ErrClosed
	}
	return t, nil
}

func (t *trackedConn) Close() error {
	t.port.mu.Lock()
	delete(t.port.conns, t)
	t.port.mu.Unlock()
	return t.Conn.Close()
}
