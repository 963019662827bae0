package ports

import (
	"crypto/tls"
	"io"
	"net"
	"slices"

	"github.com/sluicemedia/sluice/internal/base/pending"
)

// conn is a connection whose first bytes have been read to detect its protocol. Read
// returns them again. Only one goroutine at a time may read.
type conn struct {
	net.Conn
	peeked  []byte         // read from Conn but not yet returned by Read
	limiter *limiter       // nil inside TLS, where the connection below is the one counted
	pending *pending.Entry // nil inside TLS too
	proxied *Proxied       // nil: there was no PROXY protocol header
	turn    *turn          // nil unless the protocol is HTTP/2
	media   io.Reader      // reads Conn at less cost; nil unless the protocol is RTMP or RTMPS
}

// unwrap returns the conn below any TLS layers, or nil if c is not from a port.
func unwrap(c net.Conn) *conn {
	for {
		switch layer := c.(type) {
		case *conn:
			return layer
		case interface{ NetConn() net.Conn }: // TLS
			c = layer.NetConn()
		default:
			return nil
		}
	}
}

// RemoteAddr returns the client's address, also behind a proxy that sent it.
func (c *conn) RemoteAddr() net.Addr {
	if c.proxied != nil && c.proxied.client != nil {
		return c.proxied.client
	}
	return c.Conn.RemoteAddr()
}

// Pending lets pending.Of find the connection's entry.
func (c *conn) Pending() *pending.Entry {
	if c.pending == nil {
		return pending.Of(c.Conn)
	}
	return c.pending
}

func (c *conn) Close() error {
	c.pending.Remove()
	return c.closeSocket()
}

func (c *conn) closeSocket() error {
	if c.limiter != nil {
		c.limiter.release(c)
	}
	return c.Conn.Close()
}

func (c *conn) Read(b []byte) (int, error) {
	if len(c.peeked) > 0 && len(b) > 0 {
		n := copy(b, c.peeked)
		c.peeked = c.peeked[n:]
		if len(c.peeked) == 0 {
			c.peeked = nil
		}
		return n, nil
	}
	var from io.Reader = c.Conn
	if c.media != nil {
		from = c.media
	}
	n, err := from.Read(b)
	c.pending.Received(n)
	if n > 0 && c.turn != nil {
		c.turn.wait()
	}
	return n, err
}

// NetConn returns the underlying connection, for setting socket options. The caller
// must not read from it.
func (c *conn) NetConn() net.Conn { return c.Conn }

// peekedTLSConn is a conn whose peeked bytes were read from a TLS connection.
type peekedTLSConn struct {
	conn
	tls *tls.Conn
}

// ConnectionState lets net/http set Request.TLS.
func (c *peekedTLSConn) ConnectionState() tls.ConnectionState { return c.tls.ConnectionState() }

// sniff reads until the first bytes identify the protocol. It keeps them for Read.
func (c *conn) sniff() (kind, error) {
	for {
		if k := classify(c.peeked); k != kindIncomplete {
			return k, nil
		}
		c.peeked = slices.Grow(c.peeked, sniffLen)
		n, err := c.Conn.Read(c.peeked[len(c.peeked):cap(c.peeked)])
		c.peeked = c.peeked[:len(c.peeked)+n]
		if err != nil {
			return kindIncomplete, err
		}
	}
}
