package relay

import (
	"context"
	"net"
	"testing"
)

// newPipeCluster returns a cluster without sockets, for tests under synctest.
func newPipeCluster(t *testing.T, names ...string) *cluster {
	t.Helper()
	return newPipeTree(t, 0, names...)
}

// newPipeTree is newPipeCluster with a limit on the nodes that each one feeds.
func newPipeTree(t *testing.T, fanout int, names ...string) *cluster {
	t.Helper()
	c := newCluster(t, fanout)
	c.pipes = true
	for _, name := range names {
		c.add(name, fanout)
	}
	return c
}

func (c *cluster) listen() net.Listener {
	c.t.Helper()
	if c.pipes {
		return &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	return l
}

// dial connects to the node.
func (n *node) dial(ctx context.Context) (net.Conn, error) {
	l, ok := n.port.(*pipeListener)
	if !ok {
		return new(net.Dialer).DialContext(ctx, "tcp", n.port.Addr().String())
	}
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	close(l.closed)
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe"} }
