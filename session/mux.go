package session

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/udp"
)

const (
	// publisherQueue is how many datagrams of publishers may wait for the ice package.
	publisherQueue = 2048
)

// Owner is what a ufrag or an address belongs to. Both methods are called by
// the mux's read loop, must not block and must not keep b.
type Owner interface {
	// check takes a STUN request whose USERNAME begins with a ufrag of the owner;
	// b was decoded into r.
	check(r *Responder, b []byte, from netip.AddrPort)
	// datagram takes everything else from an address of the owner.
	datagram(b []byte, from netip.AddrPort)
}

// mux owns the media socket and hands each datagram to the session it belongs
// to: connectivity checks by the ufrag in them, the rest by source address. An
// address becomes a session's only by an authenticated check.
type mux struct {
	conn       *udp.Conn // the first of sockets
	sockets    mediaSockets
	local      *net.UDPAddr
	Publishers *Pipe // what publishers sent; read by the ice package
	buffers    *bufferPool
	Counters   Counters
	Traces     *Traces
	log        *slog.Logger
	done       chan struct{} // closed when the read loop has ended

	mu     sync.RWMutex // guards the maps; owners' locks are taken before it, never under it
	ufrags map[string]Owner
	addrs  map[netip.AddrPort]Owner
	// pending are publishers' checks that the ice package has not answered yet.
	pending map[netip.AddrPort]*Route
	paths   map[netip.AddrPort]*Path // by their labels
	sources sources

	labels atomic.Uint64 // given out
	// stunServer takes what belongs to a STUN or TURN server on the same port; nil: nobody.
	stunServer atomic.Pointer[Pipe]
}

// Counters count datagrams of the media socket.
type Counters struct {
	Checks [numCheckResults]atomic.Uint64
	Drops  [numDropReasons]atomic.Uint64
}

// DropReason is why a datagram was thrown away.
type DropReason uint8

const (
	DropUnknownUfrag   DropReason = iota // a check for nobody here, not answered
	dropUnknownAddress                   // not STUN, from an address that never passed a check
	dropMalformed                        // STUN that does not parse, or no check
	dropKind                             // first byte of no protocol of ours (RFC 7983)
	DropQueue                            // a queue was full
	DropMedia                            // media from a viewer
	DropRTCP                             // SRTCP that could not be opened
	DropDTLS                             // a DTLS record that makes no sense now
	DropClientHello                      // a ClientHello too large to wait
	numDropReasons
)

// Listen opens the media sockets.
func Listen(at netip.AddrPort, log *slog.Logger) (*mux, error) {
	sockets, err := openMedia(at, log)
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
		return nil, fmt.Errorf("session: listen for media: %v is no UDP address", conn.LocalAddr())
	}
	m := &mux{
		conn: conn, sockets: sockets, local: local, buffers: &bufferPool{}, Traces: NewTraces(), log: log,
		done:    make(chan struct{}),
		ufrags:  make(map[string]Owner),
		addrs:   make(map[netip.AddrPort]Owner),
		pending: make(map[netip.AddrPort]*Route),
		paths:   make(map[netip.AddrPort]*Path),
		sources: newSources(),
	}
	m.Publishers = newPipe(publisherQueue, local, m.buffers, m.writePublishers)
	return m, nil
}

// Run reads until the socket is closed.
func (m *mux) Run() {
	defer close(m.done)
	var r Responder
	handle := func(b []byte, from netip.AddrPort, local netip.Addr) {
		if isLabel(from.Addr()) { // forged: no network has such addresses
			m.drop(dropUnknownAddress)
			return
		}
		r.Destination = local
		m.Receive(&r, b, from)
	}
	for {
		err := read(m.conn, handle)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		// Nothing known to happen on an unconnected socket; do not spin on it.
		m.log.Warn("media socket not readable", "err", err)
		time.Sleep(10 * time.Millisecond)
	}
}

// handler takes a datagram, its sender and the local address that it was sent to,
// which is zero if the socket has only one.
type handler func(b []byte, from netip.AddrPort, local netip.Addr)

// readEach reads with a system call for each datagram, and one more that finds
// none before each wait. See read.
func readEach(conn *udp.Conn, handle handler) error {
	// Room for the longest there is: Windows calls a datagram that does not fit an
	// error of the socket, which strangers could cause at will.
	buf := make([]byte, 1<<16)
	for {
		n, from, local, err := conn.ReadDatagram(buf)
		if err != nil {
			return err
		}
		handle(buf[:min(n, MaxDatagram)], netip.AddrPortFrom(from.Addr().Unmap(), from.Port()), local)
	}
}

// Receive hands one datagram to its owner (RFC 7983 section 7).
func (m *mux) Receive(r *Responder, b []byte, from netip.AddrPort) {
	switch {
	case len(b) == 0:
		m.drop(dropKind)
	case b[0] < 4:
		m.receiveSTUN(r, b, from)
	case IsDTLS(b) || isRTP(b):
		m.mu.RLock()
		o := m.addrs[from]
		m.mu.RUnlock()
		if o == nil {
			m.drop(dropUnknownAddress)
			m.Traces.addPacket(b, time.Now())
			return
		}
		o.datagram(b, from)
	case isChannelData(b) && m.divert(b, from, r.Destination):
	default:
		m.drop(dropKind)
	}
}

func isSTUN(b []byte) bool { return b[0] < 4 }
func IsDTLS(b []byte) bool { return b[0] >= 20 && b[0] < 64 }
func isRTP(b []byte) bool  { return b[0] >= 128 && b[0] < 192 }

// isChannelData is of TURN (RFC 8656 section 12.4).
func isChannelData(b []byte) bool { return b[0] >= 64 && b[0] < 80 }

// IsRTCP tells RTCP from RTP (RFC 5761 section 4).
func IsRTCP(b []byte) bool { return len(b) > 1 && b[1] >= 192 && b[1] < 224 }

func (m *mux) receiveSTUN(r *Responder, b []byte, from netip.AddrPort) {
	if err := r.Decode(b); err != nil {
		if !m.divert(b, from, r.Destination) {
			m.drop(dropMalformed)
		}
		return
	}
	m.mu.RLock()
	o := m.ufrags[string(r.Local)]
	m.mu.RUnlock()
	if o == nil {
		m.drop(DropUnknownUfrag)
		m.Traces.Add(r.Remote, time.Now())
		return
	}
	o.check(r, b, from)
}

// divert hands a datagram to the STUN or TURN server on this port; false: there
// is none.
func (m *mux) divert(b []byte, from netip.AddrPort, local netip.Addr) bool {
	p := m.stunServer.Load()
	if p == nil || isLabel(from.Addr()) {
		return false
	}
	if !p.pushTo(b, from, local) {
		m.drop(DropQueue)
	}
	return true
}

func (m *mux) drop(reason DropReason) { m.Counters.Drops[reason].Add(1) }

// AddUfrag lets checks for ufrag reach o.
func (m *mux) AddUfrag(ufrag string, o Owner) {
	m.mu.Lock()
	m.ufrags[ufrag] = o
	m.mu.Unlock()
}

// RemoveUfrag makes checks for ufrag unknown.
func (m *mux) RemoveUfrag(ufrag string) {
	m.mu.Lock()
	delete(m.ufrags, ufrag)
	m.mu.Unlock()
}

// Bind makes from an address of o; whoever had it loses it.
func (m *mux) Bind(from netip.AddrPort, o Owner) {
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
		if p == nil { // closed just now
			return
		}
		p.bound.Store(true)
	}
	m.addrs[from] = o
}

// Unbind forgets addresses of o.
func (m *mux) Unbind(o Owner, from ...netip.AddrPort) {
	m.mu.Lock()
	for _, a := range from {
		if m.addrs[a] == o {
			delete(m.addrs, a)
			delete(m.sources.ofPeer, a)
		}
	}
	m.mu.Unlock()
}

// Evict forgets an address of o that makes room for another one. A connection ends
// with that: whoever has one session could hold any number of them.
func (m *mux) Evict(o Owner, a netip.AddrPort) {
	m.Unbind(o, a)
	if p := m.Path(a); p != nil && p.Transport == TransportTCP && p.Ended != nil {
		p.Ended()
	}
}

// Sizes tells how many ufrags and addresses are known; for tests of leaks.
func (m *mux) Sizes() (ufrags, addrs, pending int) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(m.ufrags), len(m.addrs), len(m.pending)
}

// Abandon closes a mux that never ran.
func (m *mux) Abandon() error { return errors.Join(m.sockets.close(), m.Publishers.Close()) }

// close closes the socket and waits for the read loop.
func (m *mux) close() error {
	err := m.sockets.close()
	<-m.done
	return errors.Join(err, m.Publishers.Close())
}
