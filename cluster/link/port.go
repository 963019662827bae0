package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/pending"
)

// Protocol identifies the use of a connection between two nodes. HTTP has no Protocol
// value.
type Protocol byte

// The protocols that have their own listener.
const (
	Raft  Protocol = 1
	Media Protocol = 2
)

// Errors returned when listening or dialing.
var (
	ErrPlain     = errors.New("plain text between nodes is allowed only on loopback: give them a certificate authority with --cluster-ca (sluice cluster init creates one)")
	ErrWrongNode = errors.New("another node answers at this address")
	ErrOtherPort = errors.New("not a cluster port")
	ErrRefused   = errors.New("the peer is not accepting connections for this protocol")
)

// handshakeTimeout is the time for an accepted connection to identify itself.
const handshakeTimeout = 3 * time.Second

// Port accepts connections from other nodes and dials them.
type Port struct {
	id         *Identity
	log        *slog.Logger
	address    string
	network    Network
	listener   net.Listener
	server     *http.Server
	http       *chanListener
	handshakes pending.Set // apart from the public ports, so that a flood of those cannot split the cluster
	refusalLog refusalLog

	// ctx is cancelled by Close, which aborts pending dials and handshakes.
	ctx  context.Context //nolint:containedctx // the port's lifetime
	stop context.CancelFunc
	wg   sync.WaitGroup // the port's goroutines, dials and requests

	mu         sync.Mutex // guards the rest
	closed     bool
	serving    bool
	handler    http.Handler
	listeners  map[Protocol]*chanListener
	conns      map[*trackedConn]struct{}
	served     map[net.Conn]struct{} // of the HTTP server
	transports []*http.Transport
	dialled    map[string]string // last dialed address of each node
}

// Listen opens the cluster port. If id is nil or from [Plain], the port uses plaintext,
// and an address other than loopback fails with [ErrPlain].
func Listen(address string, id *Identity, log *slog.Logger) (*Port, error) {
	return ListenOn(&systemNetwork{net.ListenConfig{KeepAliveConfig: keepAlive}, net.Dialer{KeepAliveConfig: keepAlive}}, address, id, log)
}

// ListenOn is like [Listen] on another network, such as a simulated one.
func ListenOn(network Network, address string, id *Identity, log *slog.Logger) (*Port, error) {
	if id == nil {
		id = Plain("")
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	if id.plain() && !isLoopback(host) {
		return nil, fmt.Errorf("cluster: %s can be reached from other machines: %w", address, ErrPlain)
	}
	ctx, stop := context.WithCancel(context.Background()) //nolint:forbidigo // Close cancels it
	listener, err := network.Listen(ctx, "tcp", net.JoinHostPort(hostToBind(host), port))
	if err != nil {
		stop()
		return nil, fmt.Errorf("cluster: %w", err)
	}
	if port == "0" {
		_, port, _ = net.SplitHostPort(listener.Addr().String()) // a listener's address is always valid
	}
	p := &Port{
		id: id, log: log, address: net.JoinHostPort(host, port), network: network, listener: listener,
		ctx: ctx, stop: stop,
		listeners: map[Protocol]*chanListener{}, conns: map[*trackedConn]struct{}{}, served: map[net.Conn]struct{}{}, dialled: map[string]string{},
	}
	p.http = newChanListener(p.listener.Addr())
	p.server = p.newServer()
	p.wg.Go(p.accept)
	if id.join != nil {
		p.wg.Go(p.renewLoop)
	}
	return p, nil
}

// Charge is for a gateway, which charges the handshakes in progress to its ledger.
func (p *Port) Charge(l *memory.Ledger) { p.handshakes.Charge(l) }

// Address returns the HOST:PORT passed to Listen, with port 0 replaced by the chosen
// port.
func (p *Port) Address() string { return p.address }

// Listener returns the listener for connections that other nodes open for proto. Such
// connections are refused while there is no listener. Closing the listener leaves the
// port open, and the next call creates a new one.
func (p *Port) Listener(proto Protocol) net.Listener {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.listeners[proto]
	if l == nil || l.isClosed() {
		l = newChanListener(p.listener.Addr())
		p.listeners[proto] = l
	}
	if p.closed {
		_ = l.Close() // it never fails
	}
	return l
}

// listenerFor returns the open listener for proto, or nil.
func (p *Port) listenerFor(proto Protocol) *chanListener {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.listeners[proto]; l != nil && !l.isClosed() {
		return l
	}
	return nil
}

// addPending adds an operation that Close waits for. It returns false if the port is
// closed.
func (p *Port) addPending() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.wg.Add(1)
	}
	return !p.closed
}

// Close closes the port and all its connections, and waits for its goroutines.
func (p *Port) Close() error {
	p.mu.Lock()
	wasClosed := p.closed
	p.closed = true
	listeners := make([]*chanListener, 0, len(p.listeners))
	for _, l := range p.listeners {
		listeners = append(listeners, l)
	}
	conns := make([]*trackedConn, 0, len(p.conns))
	for c := range p.conns {
		conns = append(conns, c)
	}
	transports := p.transports
	p.mu.Unlock()
	if wasClosed {
		p.wg.Wait()
		return nil
	}
	p.stop()
	err := p.listener.Close()
	for _, l := range listeners {
		_ = l.Close() // it never fails
	}
	// The server closes its listener and its connections. Neither call can fail.
	_ = p.server.Close()
	_ = p.http.Close()
	for _, c := range conns {
		_ = c.Close() // the connection's user gets the error
	}
	for _, t := range transports {
		t.CloseIdleConnections()
	}
	p.wg.Wait()
	return err
}

// hostToBind returns the host to listen on. For a host name it returns "", meaning all
// interfaces: the name is meant for other nodes, and locally it may resolve to
// 127.0.1.1, to nothing yet, or to an address that changes.
func hostToBind(host string) string {
	if _, err := netip.ParseAddr(host); err == nil || isLoopback(host) {
		return host
	}
	return ""
}

// isLoopback reports whether host is "localhost" or a loopback address. It does not
// resolve names.
func isLoopback(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return true
	}
	a, err := netip.ParseAddr(host)
	return err == nil && a.Unmap().IsLoopback()
}
