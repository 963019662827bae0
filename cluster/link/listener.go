package link

import (
	"net"
	"sync"
)

// chanListener is a net.Listener that receives its connections through put.
type chanListener struct {
	addr  net.Addr
	conns chan net.Conn // unbuffered, so no connection is left behind on Close
	done  chan struct{}
	once  sync.Once
}

func newChanListener(addr net.Addr) *chanListener {
	return &chanListener{addr: addr, conns: make(chan net.Conn), done: make(chan struct{})}
}

// put blocks until Accept takes c. It returns false if the listener or cancel is closed
// first.
func (l *chanListener) put(c net.Conn, cancel <-chan struct{}) bool {
	select {
	case l.conns <- c:
		return true
	case <-l.done:
	case <-cancel:
	}
	return false
}

func (l *chanListener) Accept() (net.Conn, error) {
	select {
	case <-l.done: // takes priority over a waiting connection
		return nil, net.ErrClosed
	default:
	}
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *chanListener) isClosed() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

func (l *chanListener) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

func (l *chanListener) Addr() net.Addr { return l.addr }
