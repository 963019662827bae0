// Package memnet is an in-memory network for tests that run under testing/synctest,
// whose clock does not advance while a goroutine waits on a real socket.
package memnet

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// latency is the least one-way delay. Without it, a request loop would keep the
// virtual clock from advancing.
const latency = time.Millisecond

// Network connects dialers to listeners by IP:PORT. The zero value is ready to use.
type Network struct {
	mu        sync.Mutex // guards the rest
	lastPort  uint16
	listeners map[string]*listener
}

// Listen opens a listener. Port 0 selects a port that was not selected before.
func (n *Network) Listen(_ context.Context, _, address string) (net.Listener, error) {
	return n.listen(nil, address)
}

func (n *Network) listen(host *Host, address string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if at.Port() == 0 {
		n.lastPort++
		at = netip.AddrPortFrom(at.Addr(), n.lastPort)
	}
	if n.listeners == nil {
		n.listeners = map[string]*listener{}
	}
	l := &listener{host: host, at: at, conns: make(chan net.Conn), closed: make(chan struct{})}
	n.listeners[at.String()] = l
	return l, nil
}

// DialContext waits until the listener at address accepts the connection.
func (n *Network) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return n.dial(ctx, nil, network, address)
}

func (n *Network) dial(ctx context.Context, from *Host, network, address string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[address]
	n.mu.Unlock()
	err := os.NewSyscallError("connect", syscall.ECONNREFUSED)
	if l != nil {
		p := path{from, l.host}
		if d := p.distance(); d > 0 {
			select {
			case <-time.After(2 * d):
			case <-ctx.Done():
				return nil, &net.OpError{Op: "dial", Net: network, Err: ctx.Err()}
			}
		}
		client, near := net.Pipe()
		far, server := net.Pipe()
		select {
		case l.conns <- server:
			go p.forward(far, near)
			go p.forward(near, far)
			return client, nil
		case <-l.closed:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return nil, &net.OpError{Op: "dial", Net: network, Err: err}
}

// forward copies with a buffer and a delay until from ends, then closes to.
func (p path) forward(to, from net.Conn) {
	type segment struct {
		data []byte
		due  time.Time
	}
	queue := make(chan segment, 256)
	defer close(queue)
	go func() {
		for s := range queue {
			time.Sleep(time.Until(s.due))
			p.waitThawed()
			_, _ = to.Write(s.data) // lost if the receiver has closed
		}
		time.Sleep(p.distance())
		p.waitThawed()
		_ = to.Close() // a pipe never fails to close
	}()
	buf := make([]byte, 16<<10)
	for {
		size, err := from.Read(buf)
		if err != nil {
			return
		}
		queue <- segment{bytes.Clone(buf[:size]), time.Now().Add(max(latency, p.distance()))}
	}
}

type listener struct {
	host   *Host
	at     netip.AddrPort
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }
