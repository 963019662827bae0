package turnsrv

import (
	"net"
	"testing"
	"time"
)

// countedConn is like the connections of package ports, which count until they are closed.
type countedConn struct {
	net.Conn
	closed bool
}

func (c *countedConn) NetConn() net.Conn { return c.Conn }

func (c *countedConn) Close() error {
	c.closed = true
	return c.Conn.Close()
}

func TestCloseReachesEveryLayer(t *testing.T) {
	raw, _ := net.Pipe()
	c := &countedConn{Conn: raw}
	if err := newStreamConn(c, time.Second).Close(); err != nil || !c.closed {
		t.Errorf("got %v and closed = %t, want the listener's connection closed", err, c.closed)
	}
}
