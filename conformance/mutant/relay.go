package mutant

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/pion/stun/v4"
)

// relay forwards the datagrams of all sessions. Each client address reaches the backend
// from its own port.
type relay struct {
	proxy *Proxy
	pass  func(*leg, *datagram) // forwards a datagram
	addr  netip.AddrPort
	conn  *net.UDPConn
	done  sync.WaitGroup

	target atomic.Pointer[netip.AddrPort] // the backend's address, from its candidates

	mu      sync.Mutex              // guards the fields below
	legs    map[netip.AddrPort]*leg // by address of the client
	byUfrag map[string]*session     // by server ufrag, and by client ufrag
	closed  bool
}

// leg is the path from one client address to the backend.
type leg struct {
	relay    *relay
	client   netip.AddrPort
	conn     *net.UDPConn // to the backend
	session  atomic.Pointer[session]
	plain    atomic.Bool                  // a check without USE-CANDIDATE has arrived
	blocked  atomic.Bool                  // a fault blocks all further traffic
	reported atomic.Bool                  // a sender report has arrived
	request  atomic.Pointer[stun.Message] // the last TURN request
}

// kind classifies a datagram by its first byte (RFC 7983) and its payload type.
type kind uint8

const (
	other kind = iota
	stunRequest
	stunResponse
	dtlsRecord
	rtpPacket
	rtcpPacket
)

// datagram is a datagram in transit.
type datagram struct {
	leg  *leg
	kind kind
	up   bool // towards the server
	data []byte
}

func startRelay(p *Proxy, pass func(*leg, *datagram)) (*relay, error) {
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, fmt.Errorf("mutant: listen for media: %w", err)
	}
	at, err := netip.ParseAddrPort(conn.LocalAddr().String())
	if err != nil {
		_ = conn.Close() // the first error is returned
		return nil, fmt.Errorf("mutant: read own address: %w", err)
	}
	r := &relay{proxy: p, pass: pass, addr: at, conn: conn, legs: map[netip.AddrPort]*leg{}, byUfrag: map[string]*session{}}
	r.done.Go(func() {
		readAll(conn, func(b []byte, from netip.AddrPort) {
			if l := r.leg(from); l != nil {
				pass(l, &datagram{leg: l, kind: kindOfDatagram(b), up: true, data: b})
			}
		})
	})
	return r, nil
}

// setTarget sets the backend's address.
func (r *relay) setTarget(at netip.AddrPort) { r.target.Store(&at) }

// register registers a session under its current server ufrag.
func (r *relay) register(s *session) {
	f := s.snapshot()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byUfrag[f.ufrag] = s
}

// find returns the session with the ufrag, or nil.
func (r *relay) find(ufrag string) *session {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byUfrag[ufrag]
}

// leg returns the leg of a client address, creating it if necessary. It creates none,
// and returns nil, after close or while the backend's address is unknown.
func (r *relay) leg(from netip.AddrPort) *leg {
	target := r.target.Load()
	r.mu.Lock()
	defer r.mu.Unlock()
	if l := r.legs[from]; l != nil || r.closed || target == nil {
		return l
	}
	conn, err := net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(*target))
	if err != nil {
		return nil
	}
	l := &leg{relay: r, client: from, conn: conn}
	r.legs[from] = l
	r.done.Go(func() {
		readAll(conn, func(b []byte, _ netip.AddrPort) {
			r.pass(l, &datagram{leg: l, kind: kindOfDatagram(b), data: b})
		})
	})
	return l
}

func (r *relay) close() {
	r.mu.Lock()
	r.closed = true
	for _, l := range r.legs {
		_ = l.conn.Close() // ends its reader
	}
	r.mu.Unlock()
	_ = r.conn.Close()
	r.done.Wait()
}

// pass forwards a datagram unless the fault drops it.
func (l *leg) pass(d *datagram) {
	if d.kind == stunRequest && d.up {
		if s := l.relay.find(d.ufrag()); s != nil {
			l.session.Store(s)
			s.firstCheck()
		}
	}
	if f := l.relay.proxy.fault.intercept; f != nil && f(d) {
		return
	}
	switch {
	case d.up:
		l.toServer(d.data)
	case d.kind == stunResponse && d.session() != nil:
		l.toClient(d.mapped())
	default:
		l.toClient(d.data)
	}
}

// Send errors are equivalent to packet loss.
func (l *leg) toServer(b []byte) { _, _ = l.conn.Write(b) }
func (l *leg) toClient(b []byte) { _, _ = l.relay.conn.WriteToUDPAddrPort(b, l.client) }

// session returns the session of the client address, or nil before its first check.
func (d *datagram) session() *session { return d.leg.session.Load() }

// of reports whether the datagram belongs to a session of the protocol.
func (d *datagram) of(protocol string) bool {
	s := d.session()
	return s != nil && s.protocol == protocol
}

// ufrag returns the server's ufrag from the USERNAME of a check.
func (d *datagram) ufrag() string {
	server, _, _ := strings.Cut(d.username(), ":")
	return server
}

func (d *datagram) username() string {
	m, err := d.message()
	if err != nil {
		return ""
	}
	var u stun.Username
	if u.GetFrom(m) != nil {
		return "" // no USERNAME
	}
	return u.String()
}

func (d *datagram) message() (*stun.Message, error) {
	m := &stun.Message{Raw: append([]byte(nil), d.data...)}
	if err := m.Decode(); err != nil {
		return nil, fmt.Errorf("mutant: read STUN: %w", err)
	}
	return m, nil
}

// kindOfDatagram classifies a datagram.
func kindOfDatagram(b []byte) kind {
	switch {
	case len(b) < 2:
		return other
	case b[0] < 4 && stun.IsMessage(b):
		switch { // the two bits of the class, RFC 8489 section 5
		case b[0]&0x01 != 0:
			return stunResponse
		case b[1]&0x10 != 0:
			return other // an indication
		}
		return stunRequest
	case b[0] >= 20 && b[0] < 64:
		return dtlsRecord
	case b[0] >= 128 && b[0] < 192 && b[1] >= 192 && b[1] < 224: // RFC 5761 section 4
		return rtcpPacket
	case b[0] >= 128 && b[0] < 192:
		return rtpPacket
	}
	return other
}

// readAll calls f with a copy of every packet until conn is closed. It ignores other
// errors, such as ICMP port unreachable.
func readAll(conn *net.UDPConn, f func(packet []byte, from netip.AddrPort)) {
	b := make([]byte, 65536)
	for {
		n, from, err := conn.ReadFromUDPAddrPort(b)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			f(append([]byte(nil), b[:n]...), from)
		}
	}
}
