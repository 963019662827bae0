package session

import (
	"encoding/binary"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/egress"
	"github.com/sluicemedia/sluice/internal/udp"
)

// Transports by which a peer is reached.
const (
	TransportUDP   = "udp"
	TransportTCP   = "tcp"   // ICE-TCP (RFC 6544)
	TransportRelay = "relay" // TURN (RFC 8656), through this node's own server
)

// PathConfig describes a Path.
type PathConfig struct {
	Peer      netip.AddrPort // what the peer is told as its address
	Transport string         // TransportTCP or TransportRelay
	Writer    egress.DatagramWriter
	// Ended is called when a session that the path belonged to has ended and said
	// good-bye; nil: nobody wants to know.
	Ended func()
}

// Path is a way to a peer that is not the media socket. Behind the mux it is
// known by a label, an address that no datagram can come from: checks, DTLS,
// media and the ice package treat it as they treat any other.
type Path struct {
	PathConfig
	mux   *mux
	label netip.AddrPort
	// bound: a session has it, or had it.
	bound      atomic.Bool
	generation atomic.Pointer[Generation] // of the last check for a publisher
	responder  Responder
}

// Labels are taken from blocks that are not in use on any network: 240.0.0.0/4
// (RFC 1112 section 4) for sockets that know IPv4, and 100::/64 (RFC 6666).
const reserved4 = 240

var reserved6 = netip.MustParsePrefix("100::/64")

func isLabel(a netip.Addr) bool {
	if a.Is4() {
		b := a.As4()
		return b[0] >= reserved4 && b != [4]byte{255, 255, 255, 255}
	}
	return reserved6.Contains(a)
}

// newLabel makes the label of number n. There are enough of them for a thousand
// a second over centuries.
func newLabel(n uint64, v4 bool) netip.AddrPort {
	const ports = 1<<16 - 1
	port := uint16(n%ports) + 1
	if n /= ports; v4 {
		var b [4]byte
		binary.BigEndian.PutUint32(b[:], uint32(n)&(1<<27-1)|reserved4<<24) // below 248.0.0.0
		return netip.AddrPortFrom(netip.AddrFrom4(b), port)
	}
	b := reserved6.Addr().As16()
	binary.BigEndian.PutUint64(b[8:], n)
	return netip.AddrPortFrom(netip.AddrFrom16(b), port)
}

// OpenPath makes a way to a peer. Whoever opens it closes it.
func (t *Table) OpenPath(c PathConfig) *Path {
	m := t.mux
	p := &Path{PathConfig: c, mux: m, label: newLabel(m.labels.Add(1), m.local.IP.IsUnspecified() || m.local.IP.To4() != nil)}
	m.mu.Lock()
	m.paths[p.label] = p
	m.mu.Unlock()
	return p
}

// Receive takes a datagram from the peer. It does not block nor keep b; one
// goroutine at a time may call it.
func (p *Path) Receive(b []byte) { p.mux.Receive(&p.responder, b, p.label) }

// Bound tells whether the path has ever belonged to a session: somebody knew its
// credentials.
func (p *Path) Bound() bool { return p.bound.Load() }

// Close forgets the path. What is sent to it from now on is lost.
func (p *Path) Close() {
	m := p.mux
	m.mu.Lock()
	delete(m.paths, p.label)
	delete(m.addrs, p.label)
	delete(m.pending, p.label)
	m.mu.Unlock()
}

// Path returns the path of a label, nil for an address of the media socket.
func (m *mux) Path(to netip.AddrPort) *Path {
	if !isLabel(to.Addr()) {
		return nil
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.paths[to]
}

// Send sends a datagram to an address or label. What cannot be sent is as lost as
// on the network.
func (m *mux) Send(b []byte, to netip.AddrPort) (int, error) { return m.SendFrom(b, to, m.Source(to)) }

// SendFrom is send from a given local address.
func (m *mux) SendFrom(b []byte, to netip.AddrPort, local netip.Addr) (int, error) {
	if !isLabel(to.Addr()) {
		if err := m.conn.WriteDatagram(b, to, local); err != nil {
			return 0, err
		}
		return len(b), nil
	}
	if p := m.Path(to); p != nil {
		p.Writer.WriteDatagram(b)
	}
	return len(b), nil
}

// PeerAddr is the address that a peer is told as its own.
func (m *mux) PeerAddr(from netip.AddrPort) netip.AddrPort {
	if p := m.Path(from); p != nil {
		return p.Peer
	}
	return from
}

// Transport names what a peer is reached by, "" for nobody.
func (m *mux) Transport(to netip.AddrPort) string {
	switch p := m.Path(to); {
	case !to.IsValid():
		return ""
	case p != nil:
		return p.Transport
	case isLabel(to.Addr()): // closed just now
		return TransportTCP
	default:
		return TransportUDP
	}
}

// stalled tells whether the path to a peer has taken nothing for a while.
func (m *mux) stalled(to netip.AddrPort, now time.Time) bool {
	p := m.Path(to)
	if p == nil {
		return false
	}
	w, ok := p.Writer.(interface{ Stalled(now time.Time) bool })
	return ok && w.Stalled(now)
}

// NotifyEnded tells the paths among the addresses of a session that it has ended.
func (m *mux) NotifyEnded(addrs []netip.AddrPort) {
	for _, a := range addrs {
		if p := m.Path(a); p != nil && p.Ended != nil {
			p.Ended()
		}
	}
}

// rewriteResponse is what a publisher on a path is told in the place of the ice package's
// answer to a check, which names the label as the peer's address.
func (p *Path) rewriteResponse(b []byte) []byte {
	g := p.generation.Load()
	if g == nil || len(b) < stunHeader || b[0] != 0x01 || b[1] != 0x01 {
		return b
	}
	var r Responder
	return r.finishReply(appendXORMapped(appendHeader(nil, bindingSuccess, b[8:stunHeader]), p.Peer), g.integrity)
}

// stunServerQueue is how many datagrams may wait for the STUN or TURN server.
const stunServerQueue = 1024

// STUNConn is the media socket for a STUN and TURN server on the same port: what is
// neither of a session nor for one. There is one such server; until it asks, nobody
// answers those.
func (t *Table) STUNConn() net.PacketConn {
	p := newPipe(stunServerQueue, t.mux.local, t.mux.buffers, t.mux.Send)
	t.mux.stunServer.Store(p)
	return stunConn{p, t.mux.conn}
}

// stunConn gives the STUN and TURN server the methods of udp.Conn that report and
// select local addresses.
type stunConn struct {
	*Pipe
	socket *udp.Conn
}

// ReadDatagram is udp.Conn.ReadDatagram.
func (c stunConn) ReadDatagram(b []byte) (int, netip.AddrPort, netip.Addr, error) { return c.read(b) }

// WriteDatagram is udp.Conn.WriteDatagram.
func (c stunConn) WriteDatagram(b []byte, to netip.AddrPort, local netip.Addr) error {
	return c.socket.WriteDatagram(b, to, local)
}
