package mux

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

const (
	// publisherQueue is how many datagrams from publishers may wait for pion/ice.
	publisherQueue = 2048
)

// Owner receives the datagrams for a ufrag or from an address. Its methods are called
// on the read loop or by a Path; they may overwrite b, but must not block or retain it.
type Owner interface {
	// HandleCheck handles a STUN request whose USERNAME starts with one of the owner's
	// ufrags. The request b has been decoded into r.
	HandleCheck(r *Responder, b []byte, from netip.AddrPort)
	// HandleDatagram handles any other datagram from one of the owner's addresses.
	HandleDatagram(b []byte, from netip.AddrPort)
}

// Mux owns the media socket and passes each datagram to its Owner. Connectivity checks
// are routed by ufrag, and everything else by source address. Only an authenticated
// check binds an address to an owner.
type Mux struct {
	conn       *udp.Conn // wraps sockets.first
	sockets    mediaSockets
	local      *net.UDPAddr
	Publishers *Pipe // carries datagrams to and from pion/ice: all but incoming media
	buffers    bufferPool
	Counters   Counters
	Traces     *Traces
	log        *slog.Logger
	reading    readPeriod
	revoked    revocations
	issuer     issuer
	done       chan struct{} // closed when the read loop has ended
	closeOnce  sync.Once     // of the sockets

	mu     sync.RWMutex // guards the maps; owners' locks are taken before it, never under it
	ufrags map[string]Owner
	addrs  map[netip.AddrPort]Owner
	// pending holds publishers' checks that pion/ice has not answered yet.
	pending map[netip.AddrPort]*Route
	paths   map[netip.AddrPort]*Path // keyed by label
	sources sources

	labels atomic.Uint64 // number of labels assigned
	// stunServer receives the datagrams for a STUN or TURN server on the same port. It
	// is nil if there is none.
	stunServer atomic.Pointer[Pipe]
}

// Listen opens the media sockets. The caller must then call Run and Close, or Abandon.
func Listen(e *env.Env, at netip.AddrPort, log *slog.Logger) (*Mux, error) {
	sockets, err := openMedia(e, at, log)
	if err != nil {
		return nil, err
	}
	conn, err := udp.NewConn(sockets.first)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("session: listen for media: %w", err), sockets.close())
	}
	local, ok := conn.LocalAddr().(*net.UDPAddr)
	if !ok {
		_ = sockets.close() // nothing was sent yet
		return nil, fmt.Errorf("session: listen for media: %v is not a UDP address", conn.LocalAddr())
	}
	if len(sockets.senders) >= runtime.GOMAXPROCS(0) { // otherwise a shard needs the plain socket
		if err := conn.Coalesce(); err != nil {
			log.Warn("cannot coalesce reads of the media socket", "err", err)
		}
		sockets.first = conn.Socket
	}
	m := &Mux{
		conn: conn, sockets: sockets, local: local, Traces: NewTraces(), log: log,
		done:    make(chan struct{}),
		ufrags:  make(map[string]Owner),
		addrs:   make(map[netip.AddrPort]Owner),
		pending: make(map[netip.AddrPort]*Route),
		paths:   make(map[netip.AddrPort]*Path),
		sources: newSources(),
		issuer:  newIssuer(),
	}
	m.Publishers = NewPipe(m, publisherQueue, m.writePublishers)
	return m, nil
}

// Addr returns the address of the media socket.
func (m *Mux) Addr() netip.AddrPort {
	a := m.local.AddrPort()
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}

// Writers returns the sockets for the shards of the egress plane, one per core.
func (m *Mux) Writers() []egress.PacketWriter { return m.sockets.writers() }

// SocketDrops returns how many datagrams the first socket has dropped because its receive
// buffer was full, and how many because the outgoing link was.
func (m *Mux) SocketDrops() (received, sent uint64) {
	if c, ok := m.sockets.first.(syscall.Conn); ok {
		received = socketDrops(c)
	}
	return received, m.conn.SharedDrops()
}

// Run reads datagrams until the socket is closed.
func (m *Mux) Run() {
	defer close(m.done)
	var r Responder
	handle := func(b []byte, from netip.AddrPort, local netip.Addr) bool {
		if isLabel(from.Addr()) { // spoofed: labels are not used on any network
			m.Drop(dropUnknownAddress)
			return true
		}
		r.Destination = local
		m.Receive(&r, b, from)
		return true
	}
	reader := udp.NewReader(m.conn, readBatch)
	reader.OnActive = m.reading.setActive
	for {
		err := reader.Read(handle)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		// No such error is known for an unconnected socket, but avoid a busy loop.
		m.log.Warn("cannot read from media socket", "err", err)
		time.Sleep(10 * time.Millisecond)
	}
}

// readBatch is the maximum number of datagrams per system call. It absorbs bursts of
// reports and checks that arrive while the loop is busy.
const readBatch = 32

// Receive classifies a datagram (RFC 7983 section 7) and passes it to its owner.
func (m *Mux) Receive(r *Responder, b []byte, from netip.AddrPort) {
	switch {
	case len(b) == 0:
		m.Drop(dropKind)
	case b[0] < 4:
		m.receiveSTUN(r, b, from)
	case IsDTLS(b) || isRTP(b):
		m.mu.RLock()
		o := m.addrs[from]
		m.mu.RUnlock()
		if o == nil {
			m.Drop(dropUnknownAddress)
			m.Traces.addPacket(b, time.Now())
			return
		}
		o.HandleDatagram(b, from)
	case isChannelData(b) && m.divert(b, from, r.Destination):
	default:
		m.Drop(dropKind)
	}
}

func isSTUN(b []byte) bool { return b[0] < 4 }

// IsDTLS reports whether the non-empty datagram b is DTLS (RFC 7983 section 7).
func IsDTLS(b []byte) bool { return b[0] >= 20 && b[0] < 64 }
func isRTP(b []byte) bool  { return b[0] >= 128 && b[0] < 192 }

// isChannelData reports whether b is a TURN ChannelData message (RFC 8656 section
// 12.4).
func isChannelData(b []byte) bool { return b[0] >= 64 && b[0] < 80 }

// IsRTCP distinguishes RTCP from RTP (RFC 5761 section 4).
func IsRTCP(b []byte) bool { return len(b) > 1 && b[1] >= 192 && b[1] < 224 }

func (m *Mux) receiveSTUN(r *Responder, b []byte, from netip.AddrPort) {
	if err := r.Decode(b); err != nil {
		if !m.divert(b, from, r.Destination) {
			m.Drop(dropMalformed)
		}
		return
	}
	m.mu.RLock()
	o := m.ufrags[string(r.Local)]
	m.mu.RUnlock()
	switch {
	case o != nil:
		o.HandleCheck(r, b, from)
	case !m.refuseRevoked(r, from) && !m.refuseEarlier(r, from):
		m.Drop(DropUnknownUfrag)
		m.Traces.Add(r.Remote, time.Now())
	}
}

// divert passes a datagram to the STUN or TURN server on this port. It reports false if
// there is no server or the datagram came over a Path.
func (m *Mux) divert(b []byte, from netip.AddrPort, local netip.Addr) bool {
	p := m.stunServer.Load()
	if p == nil || isLabel(from.Addr()) {
		return false
	}
	if !p.pushTo(b, from, local) {
		m.Drop(DropQueue)
	}
	return true
}

// Drop counts a dropped datagram.
func (m *Mux) Drop(reason DropReason) { m.Counters.Drops[reason].Add(1) }

// AddUfrag routes checks for ufrag to o.
func (m *Mux) AddUfrag(ufrag string, o Owner) {
	m.mu.Lock()
	m.ufrags[ufrag] = o
	m.mu.Unlock()
}

// RemoveUfrag stops routing checks for ufrag.
func (m *Mux) RemoveUfrag(ufrag string) {
	m.mu.Lock()
	delete(m.ufrags, ufrag)
	m.mu.Unlock()
}

// Bind routes datagrams from an address to o, replacing any previous owner.
func (m *Mux) Bind(from netip.AddrPort, o Owner) {
	m.mu.RLock()
	same := m.addrs[from] == o
	m.mu.RUnlock()
	if same {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if isLabel(from.Addr()) {
		p := m.paths[from]
		if p == nil { // the path has just been closed
			return
		}
		p.bound.Store(true)
	}
	m.addrs[from] = o
}

// Unbind removes the given addresses if o still owns them.
func (m *Mux) Unbind(o Owner, from ...netip.AddrPort) {
	m.mu.Lock()
	for _, a := range from {
		if m.addrs[a] == o {
			delete(m.addrs, a)
			delete(m.sources.ofPeer, a)
		}
	}
	m.mu.Unlock()
}

// Evict unbinds an address of o to make room for another. If the address is a TCP
// connection, Evict ends it; otherwise one session could hold any number of
// connections.
func (m *Mux) Evict(o Owner, a netip.AddrPort) {
	m.Unbind(o, a)
	if p := m.Path(a); p != nil && p.Transport == TransportTCP && p.Ended != nil {
		p.Ended()
	}
}

// Sizes returns the number of ufrags, addresses and pending checks, for leak tests.
func (m *Mux) Sizes() (ufrags, addrs, pending int) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(m.ufrags), len(m.addrs), len(m.pending)
}

// Abandon closes a Mux on which Run was never called.
func (m *Mux) Abandon() error { return errors.Join(m.sockets.close(), m.Publishers.Close()) }

// CloseSocket closes the socket and waits for the read loop. Later calls do nothing.
func (m *Mux) CloseSocket() (err error) {
	m.closeOnce.Do(func() { err = m.sockets.close() })
	<-m.done
	return err
}

// Close is CloseSocket, and also closes Publishers.
func (m *Mux) Close() error { return errors.Join(m.CloseSocket(), m.Publishers.Close()) }
