package ports

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/pending"
	"github.com/sluicemedia/sluice/internal/base/rawio"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

// ALPN protocol names for HTTP, and for STUN and TURN (RFC 7443).
var (
	alpnHTTP = []string{"h2", "http/1.1"}
	alpnSTUN = []string{"stun.turn", "stun.nat-discovery"}
)

// port is an open TCP port with its per-protocol listeners.
type port struct {
	cfg     *Config
	stats   *counters
	ln      net.Listener
	addr    netip.AddrPort
	pending *pending.Set
	limiter *limiter
	pacer   *pacer

	warnInvalid, warnUnexpected sync.Once // about PROXY protocol headers

	// ctx is canceled when the port closes.
	ctx  context.Context //nolint:containedctx // it spans the lifetime of the port, not a call
	stop context.CancelFunc
	wg   sync.WaitGroup // the accept loop and one goroutine per unidentified connection

	mu        sync.Mutex // guards the fields below
	closed    bool
	accepting bool
	listeners [protocols]*listener
	tls       *tls.Config // NextProtos matches the listeners
}

func newPort(ln net.Listener, cfg *Config, stats *counters, limiter *limiter, unadmitted *pending.Set) *port {
	p := &port{cfg: cfg, stats: stats, ln: ln, pending: unadmitted, limiter: limiter, pacer: newPacer()}
	p.addr = ln.Addr().(*net.TCPAddr).AddrPort()
	p.ctx, p.stop = context.WithCancel(context.Background()) //nolint:forbidigo // remove cancels it
	return p
}

func (p *port) isClosed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

// add creates the listener for a protocol.
func (p *port) add(proto Protocol) (net.Listener, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, net.ErrClosed
	}
	if p.listeners[proto] != nil {
		return nil, fmt.Errorf("%s already has a listener at %s", proto, p.addr)
	}
	l := &listener{port: p, proto: proto, conns: make(chan net.Conn), done: make(chan struct{})}
	p.listeners[proto] = l
	p.setTLS()
	return l, nil
}

// setTLS updates the ALPN protocols to match the listeners. The caller must hold mu.
func (p *port) setTLS() {
	if p.cfg.TLS == nil {
		return
	}
	p.tls = p.cfg.TLS.Clone()
	if p.listeners[HTTPS] != nil {
		p.tls.NextProtos = slices.Concat(alpnHTTP, p.tls.NextProtos)
	}
	if p.listeners[TURNS] != nil {
		p.tls.NextProtos = slices.Concat(p.tls.NextProtos, alpnSTUN)
	}
}

// listenerOf returns the listener for a protocol, or nil.
func (p *port) listenerOf(proto Protocol) *listener {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.listeners[proto]
}

// start starts the accept loop on the first call.
func (p *port) start() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.accepting && !p.closed {
		p.accepting = true
		p.wg.Go(p.accept)
	}
}

// remove removes a listener, and closes the port if it was the last one.
func (p *port) remove(l *listener) error {
	p.mu.Lock()
	p.listeners[l.proto] = nil
	for _, other := range p.listeners {
		if other != nil {
			p.mu.Unlock()
			return nil
		}
	}
	p.closed = true
	p.mu.Unlock()
	p.stop()
	err := p.ln.Close()
	p.wg.Wait()
	return err
}

func (p *port) accept() {
	pause := time.Duration(0)
	for {
		c, err := p.ln.Accept()
		if err == nil {
			pause = 0
			p.handle(c)
			continue
		}
		if errors.Is(err, net.ErrClosed) {
			return
		}
		// No file descriptor is left, or a connection ended too early.
		pause = min(max(2*pause, 5*time.Millisecond), time.Second)
		if pause == time.Second {
			p.cfg.Log.Warn("connections cannot be accepted", "addr", p.addr, "err", err)
		}
		if retry.Sleep(p.ctx, pause) != nil {
			return
		}
	}
}

// handle applies the connection limits to a new connection and starts a goroutine that
// dispatches it.
func (p *port) handle(raw net.Conn) {
	c := &conn{Conn: raw, limiter: p.limiter}
	c.pending = p.pending.Add(pending.RemoteAddr(raw), func(error) { _ = c.closeSocket() }) // its reader sees the error
	c.pending.OnAdmit = func() { p.limiter.setIdle(c, false) }
	if evicted := p.limiter.admit(c); evicted != nil {
		p.stats.overLimit.Add(1)
		if evicted == c {
			return
		}
	}
	p.wg.Go(func() {
		if err := p.dispatch(c); err != nil {
			_ = c.Close() // it was not delivered
			p.stats.unknown.Add(1)
			p.cfg.Log.Debug("connection closed before its protocol was identified", "err", err)
		}
	})
}

// dispatch delivers a connection to the listener for its protocol.
func (p *port) dispatch(c *conn) error {
	keep := context.AfterFunc(p.ctx, func() { _ = c.Close() }) // its reader sees the error
	defer keep()
	if err := c.SetDeadline(time.Now().Add(p.cfg.Patience)); err != nil {
		return err
	}
	if p.isProxy(c) {
		if err := c.readProxyHeader(); err != nil {
			p.warnOfInvalidHeader(c, err)
			return err
		}
		c.pending.Move(pending.RemoteAddr(c))
	}
	found, l, err := p.identify(c)
	if err != nil {
		return err
	}
	if !keep() || !c.pending.IsPending() {
		return net.ErrClosed
	}
	if p.cfg.Pending == nil {
		c.pending.Admit()
	}
	if err := l.deliver(found); err != nil {
		return err
	}
	p.stats.accepted[l.proto].Add(1)
	return nil
}

var errUnknownProtocol = errors.New("no listener for the protocol")

// identify detects the protocol of c. It returns the connection to deliver and its
// listener.
func (p *port) identify(c *conn) (net.Conn, *listener, error) {
	k, err := c.sniff()
	if err != nil {
		return nil, nil, err
	}
	p.warnOfUnexpectedHeader(c)
	var found net.Conn = c
	var proto Protocol
	switch k {
	case kindTLS:
		found, proto, err = p.handshakeTLS(c)
	case kindHTTP:
		proto = HTTP
	case kindSTUN:
		proto = TURN
	case kindICE:
		proto = ICE
	case kindRTMP:
		proto = RTMP
	default:
		err = errUnknownProtocol
	}
	if err != nil {
		return nil, nil, err
	}
	l := p.listenerOf(proto)
	if l == nil {
		return nil, nil, errUnknownProtocol
	}
	if isHTTP2(found) {
		c.turn = p.pacer.turnOf(pending.RemoteAddr(c))
	}
	if proto == RTMP || proto == RTMPS {
		c.media = rawio.Reader(c.Conn)
	}
	return found, l, c.SetDeadline(time.Time{})
}

// isHTTP2 reports whether an identified connection may use HTTP/2.
func isHTTP2(c net.Conn) bool {
	if secure, ok := c.(*tls.Conn); ok {
		return secure.ConnectionState().NegotiatedProtocol == "h2"
	}
	plain, ok := c.(*conn)
	return ok && strings.HasPrefix("PRI * HTTP/2.0", string(plain.peeked[:min(len(plain.peeked), sniffLen)]))
}

// handshakeTLS performs the TLS handshake and detects the protocol inside.
func (p *port) handshakeTLS(c *conn) (net.Conn, Protocol, error) {
	var served []Protocol
	p.mu.Lock()
	cfg := p.tls
	for proto := range protocols {
		if proto.inTLS() && p.listeners[proto] != nil {
			served = append(served, proto)
		}
	}
	p.mu.Unlock()
	if len(served) == 0 {
		return nil, 0, errUnknownProtocol
	}
	inner := tls.Server(c, cfg)
	if err := inner.HandshakeContext(p.ctx); err != nil {
		return nil, 0, err
	}
	switch alpn := inner.ConnectionState().NegotiatedProtocol; {
	case slices.Contains(alpnHTTP, alpn):
		return inner, HTTPS, nil
	case slices.Contains(alpnSTUN, alpn):
		return inner, TURNS, nil
	case alpn != "": // an ACME challenge ends with the handshake
		return nil, 0, errors.Join(errUnknownProtocol, inner.Close())
	case len(served) == 1:
		return inner, served[0], nil
	}
	read := &peekedTLSConn{conn{Conn: inner}, inner}
	k, err := read.sniff()
	switch {
	case err != nil:
		return nil, 0, err
	case k == kindHTTP:
		return read, HTTPS, nil
	case k == kindSTUN:
		return read, TURNS, nil
	case k == kindRTMP:
		return read, RTMPS, nil
	default:
		return nil, 0, errUnknownProtocol
	}
}

// listener accepts the connections of one protocol on a port.
type listener struct {
	port  *port
	proto Protocol
	conns chan net.Conn // unbuffered: deliver waits for Accept
	once  sync.Once
	done  chan struct{} // closed by Close
}

// Accept waits for a connection of the protocol.
func (l *listener) Accept() (net.Conn, error) {
	l.port.start()
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
}

// deliver passes a connection to Accept. It waits for at most Config.Patience.
func (l *listener) deliver(c net.Conn) error {
	timeout := time.NewTimer(l.port.cfg.Patience)
	defer timeout.Stop()
	select {
	case l.conns <- c:
		return nil
	case <-timeout.C:
		return errors.New("timed out waiting for Accept")
	case <-l.done:
		return net.ErrClosed
	}
}

// Close closes the listener. Accepted connections stay open.
func (l *listener) Close() (err error) {
	l.once.Do(func() {
		close(l.done)
		err = l.port.remove(l)
	})
	return err
}

func (l *listener) Addr() net.Addr { return l.port.ln.Addr() }
