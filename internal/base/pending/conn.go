package pending

import (
	"net"
	"net/netip"
)

// Of returns the entry of a connection, also below TLS, or of anything else that has the method
// Pending. It returns nil if there is none.
func Of(c any) *Entry {
	for {
		switch layer := c.(type) {
		case interface{ Pending() *Entry }:
			return layer.Pending()
		case interface{ NetConn() net.Conn }:
			c = layer.NetConn()
		default:
			return nil
		}
	}
}

// RemoteAddr returns the address of a connection's peer, or the zero Addr unless it uses TCP.
func RemoteAddr(c net.Conn) netip.Addr {
	remote, _ := c.RemoteAddr().(*net.TCPAddr)
	return remote.AddrPort().Addr()
}

// Track adds a connection to the set, and returns one that counts what is read from it and
// leaves the set when it is closed. dropped may be nil.
func (s *Set) Track(c net.Conn, dropped func(reason error)) net.Conn {
	return &conn{c, s.Add(RemoteAddr(c), func(reason error) {
		_ = c.Close() // its reader sees the error
		if dropped != nil {
			dropped(reason)
		}
	})}
}

type conn struct {
	net.Conn
	entry *Entry
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.entry.Received(n)
	return n, err
}

func (c *conn) Close() error {
	c.entry.Remove()
	return c.Conn.Close()
}

func (c *conn) Pending() *Entry { return c.entry }

// NetConn returns the underlying connection, for setting socket options.
func (c *conn) NetConn() net.Conn { return c.Conn }
