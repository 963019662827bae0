package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

// Connection types, sent as the first byte of a connection between two registries.
const (
	raftTraffic byte = 1
	greetings   byte = 2
)

const (
	preambleTimeout = 3 * time.Second
	maxClusterID    = 64

	// dialRetryPeriod is how long a leader keeps retrying an unreachable node. Raft backs
	// off for up to 10 s after repeated failures and would not notice the node's return
	// during that time.
	dialRetryPeriod = 30 * time.Second
	// voteRetryPeriod is the same for other nodes, which dial only for votes. Every election
	// dials again, so a longer period would pile up attempts during a partition.
	voteRetryPeriod = 2 * electionTimeout
	dialPause       = 100 * time.Millisecond
	wrongPeerPause  = time.Second // the peer is unlikely to change soon, and each try costs two handshakes
)

// streamLayer implements raft.StreamLayer on the cluster port. Raft addresses have the
// form NODE@HOST:PORT, and host names are resolved on every dial.
type streamLayer struct {
	port        *link.Port
	listener    net.Listener
	node        string
	onGreeting  func(net.Conn) // handles greeting connections
	cluster     func() string  // returns this node's cluster ID
	addresses   raft.ServerAddressProvider
	history     historyGuard
	accepts     func(node string) bool // whether the node may open a raft connection
	leads       func() bool            // whether this node is the leader
	isSuspended func() bool            // whether this node must send no raft requests
	minVersion  func() int             // returns the version that a peer needs to receive the log
	ctx         context.Context        //nolint:containedctx // the node's lifetime; raft passes no context
	raft        chan net.Conn
	fault       func() error // injects network errors in tests; otherwise nil
	done        chan struct{}
	running     sync.WaitGroup // accepted connections, until raft takes them or the greeting ends

	mu        sync.Mutex          // guards the rest
	conns     map[*layerConn]bool // true if the connection carries raft
	closeNode bool                // raft connections are refused; see disk_watchdog.go
	closed    bool
}

var errDiskHung = errors.New("cluster: this node is isolated because its registry disk is unresponsive")

func newStreamLayer(port *link.Port, node string, cluster func() string) *streamLayer {
	return &streamLayer{
		port: port, node: node, cluster: cluster, listener: port.Listener(link.Raft),
		raft: make(chan net.Conn), done: make(chan struct{}), conns: map[*layerConn]bool{},
	}
}

// start starts accepting connections.
func (l *streamLayer) start(onGreeting func(net.Conn)) {
	l.onGreeting = onGreeting
	l.running.Go(l.accept)
}

// raftAddress returns the raft address of a node.
func raftAddress(node, address string) raft.ServerAddress {
	return raft.ServerAddress(node + "@" + address)
}

func (l *streamLayer) accept() {
	for {
		c, err := l.listener.Accept()
		if err != nil {
			return // Accept fails only when the listener is closed
		}
		l.running.Go(func() { l.route(c) })
	}
}

// route reads the preamble of an accepted connection and hands the connection to raft
// or to onGreeting.
func (l *streamLayer) route(raw net.Conn) {
	c, err := l.track(raw)
	if err != nil {
		return
	}
	if l.fault != nil && l.fault() != nil {
		_ = c.Close() // injected fault
		return
	}
	connType, cluster, err := readPreamble(c)
	switch {
	case err == nil && connType == raftTraffic && cluster == l.cluster() && cluster != "" && l.accepts(link.FromConn(raw)) && l.markRaft(c) == nil:
		select {
		case l.raft <- c:
			return
		case <-l.done:
		}
	case err == nil && connType == greetings:
		l.onGreeting(c)
	}
	_ = c.Close() // the peer sees the connection close
}

// readPreamble reads the connection type and the peer's cluster ID. The ID must be
// checked here, because raft would accept the leader of any cluster.
func readPreamble(c net.Conn) (connType byte, cluster string, err error) {
	if err := c.SetDeadline(time.Now().Add(preambleTimeout)); err != nil {
		return 0, "", err
	}
	if connType, cluster, err = parsePreamble(c); err != nil {
		return 0, "", err
	}
	return connType, cluster, c.SetDeadline(time.Time{})
}

func parsePreamble(r io.Reader) (connType byte, cluster string, err error) {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, "", err
	}
	if head[1] > maxClusterID {
		return 0, "", fmt.Errorf("%w: cluster ID of %d bytes", ErrInvalid, head[1])
	}
	id := make([]byte, head[1])
	_, err = io.ReadFull(r, id)
	return head[0], string(id), err
}

// track registers a connection so that the layer can close it.
func (l *streamLayer) track(raw net.Conn) (*layerConn, error) {
	c := &layerConn{Conn: raw, layer: l}
	l.mu.Lock()
	closed := l.closed
	if !closed {
		l.conns[c] = false
	}
	l.mu.Unlock()
	if closed {
		_ = raw.Close() // nothing was sent yet
		return nil, net.ErrClosed
	}
	return c, nil
}

// markRaft marks c as a raft connection. It fails while the node is isolated.
func (l *streamLayer) markRaft(c *layerConn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closeNode {
		return errDiskHung
	}
	if _, open := l.conns[c]; !open {
		return net.ErrClosed
	}
	l.conns[c] = true
	return nil
}

// Accept implements net.Listener for raft.
func (l *streamLayer) Accept() (net.Conn, error) {
	select {
	case c := <-l.raft:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (l *streamLayer) Addr() net.Addr { return layerAddr(raftAddress(l.node, l.port.Address())) }

type layerAddr string

func (layerAddr) Network() string  { return "sluice" }
func (a layerAddr) String() string { return string(a) }

// Dial implements raft.StreamLayer.
func (l *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	target, voter, _ := strings.Cut(string(address), "#")
	node, at, ok := strings.Cut(target, "@")
	if !ok {
		return nil, fmt.Errorf("%w: %s has no address", ErrUnreachable, address)
	}
	start := time.Now()
	for {
		c, err := l.dialWithin(timeout, at, node, voter)
		period := voteRetryPeriod
		if l.leads() {
			period = dialRetryPeriod
		}
		if err == nil || l.ctx.Err() != nil || errors.Is(err, errDiskHung) || time.Since(start) > period {
			return c, err
		}
		pause := dialPause
		if errors.Is(err, errWrongPeer) {
			pause = wrongPeerPause
		}
		if retry.Sleep(l.ctx, pause) != nil {
			return nil, err
		}
		if current, lookupErr := l.addresses.ServerAddr(raft.ServerID(voter)); lookupErr == nil { // the voter may have a new name too
			node, at, _ = strings.Cut(string(current), "@")
		}
	}
}

func (l *streamLayer) dialWithin(timeout time.Duration, address, node, voter string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	return l.dialVoter(ctx, address, node, voter)
}

func (l *streamLayer) dial(ctx context.Context, address, node string, connType byte) (*layerConn, error) {
	if l.fault != nil {
		if err := l.fault(); err != nil {
			return nil, err
		}
	}
	raw, err := l.port.Dial(ctx, address, node, link.Raft)
	if err != nil {
		return nil, err
	}
	c, err := l.track(raw)
	if err != nil {
		return nil, err
	}
	if connType == raftTraffic {
		if err := l.markRaft(c); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	cluster := l.cluster()
	if _, err := c.Write(append([]byte{connType, byte(len(cluster))}, cluster...)); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// setIsolated closes all raft connections and refuses new ones until it is called with
// false. Greetings still work, and the node finds the leader through them.
func (l *streamLayer) setIsolated(closeNode bool) {
	l.mu.Lock()
	l.closeNode = closeNode
	l.mu.Unlock()
	if closeNode {
		l.closeConns(func(raft bool) bool { return raft })
	}
}

// closeConns closes the connections for which match returns true.
func (l *streamLayer) closeConns(match func(raft bool) bool) {
	l.mu.Lock()
	conns := make([]*layerConn, 0, len(l.conns))
	for c, raft := range l.conns {
		if match(raft) {
			conns = append(conns, c)
		}
	}
	l.mu.Unlock()
	for _, c := range conns {
		_ = c.Close() // the connection's user gets the error
	}
}

// Close implements net.Listener. Raft calls it, and Node.shutdown waits for the
// goroutines.
func (l *streamLayer) Close() error {
	l.mu.Lock()
	wasClosed := l.closed
	l.closed = true
	l.mu.Unlock()
	if wasClosed {
		return nil
	}
	close(l.done)
	err := l.listener.Close()
	l.closeConns(func(bool) bool { return true })
	return err
}

// layerConn is a connection that a streamLayer tracks.
type layerConn struct {
	net.Conn
	layer     *streamLayer
	checkPeer func() error // of outgoing raft connections, else nil
}

// Write fails once the log holds commands that the peer would misread.
func (c *layerConn) Write(b []byte) (int, error) {
	if c.checkPeer != nil {
		if err := c.checkPeer(); err != nil {
			return 0, err
		}
	}
	return c.Conn.Write(b)
}

func (c *layerConn) Close() error {
	c.layer.mu.Lock()
	delete(c.layer.conns, c)
	c.layer.mu.Unlock()
	return c.Conn.Close()
}
