package mux

import (
	"encoding/binary"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

// The transports over which a peer can be reached.
const (
	TransportUDP   = "udp"
	TransportTCP   = "tcp"   // ICE-TCP (RFC 6544)
	TransportRelay = "relay" // TURN (RFC 8656), through this node's own server
)

// PathConfig describes a Path.
type PathConfig struct {
	Peer      netip.AddrPort // the address reported to the peer as its own
	Transport string         // TransportTCP or TransportRelay
	Writer    egress.DatagramWriter
	// Ended, if not nil, is called after a session that used the path has ended and
	// sent close_notify.
	Ended func()
}

// Path is a connection to a peer that does not use the UDP socket. The Mux identifies
// it by a label, an address that no real datagram can have, so that checks, DTLS, media
// and pion/ice treat it like any other address.
type Path struct {
	*PathConfig
	mux   *Mux
	label netip.AddrPort
	// bound is set once the path has been bound to a session.
	bound      atomic.Bool
	generation atomic.Pointer[Generation] // from a publisher's last check
	responder  Responder
}

// Labels come from blocks that no network uses: 240.0.0.0/4 (RFC 1112 section 4) for
// sockets that support IPv4, and otherwise 100::/64 (RFC 6666).
const reserved4 = 240

var reserved6 = netip.MustParsePrefix("100::/64")

func isLabel(a netip.Addr) bool {
	if a.Is4() {
		b := a.As4()
		return b[0] >= reserved4 && b != [4]byte{255, 255, 255, 255}
	}
	return reserved6.Contains(a)
}

// newLabel returns the nth label. At a thousand labels a second, they last for
// centuries.
func newLabel(n uint64, v4 bool) netip.AddrPort {
	const ports = 1<<16 - 1
	port := uint16(n%ports) + 1
	n /= ports
	if v4 {
		var b [4]byte
		binary.BigEndian.PutUint32(b[:], uint32(n)&(1<<27-1)|reserved4<<24) // below 248.0.0.0
		return netip.AddrPortFrom(netip.AddrFrom4(b), port)
	}
	b := reserved6.Addr().As16()
	binary.BigEndian.PutUint64(b[8:], n)
	return netip.AddrPortFrom(netip.AddrFrom16(b), port)
}

// OpenPath registers a path to a peer. The caller must close it. The Path keeps c.
func OpenPath(m *Mux, c *PathConfig) *Path {
	p := &Path{PathConfig: c, mux: m, label: newLabel(m.labels.Add(1), m.local.IP.IsUnspecified() || m.local.IP.To4() != nil)}
	m.mu.Lock()
	m.paths[p.label] = p
	m.mu.Unlock()
	return p
}

// Receive handles a datagram from the peer. It may overwrite b, but does not block or
// retain it. It must not be called concurrently.
func (p *Path) Receive(b []byte) { p.mux.Receive(&p.responder, b, p.label) }

// Bound reports whether the path has ever belonged to a session, which means that the
// peer knew the session's credentials.
func (p *Path) Bound() bool { return p.bound.Load() }

// Close unregisters the path. Datagrams sent to it afterwards are dropped.
func (p *Path) Close() {
	m := p.mux
	m.mu.Lock()
	delete(m.paths, p.label)
	delete(m.addrs, p.label)
	delete(m.pending, p.label)
	m.mu.Unlock()
}

// Path returns the path with the label to, or nil if to is a UDP address or the path is
// closed.
func (m *Mux) Path(to netip.AddrPort) *Path {
	if !isLabel(to.Addr()) {
		return nil
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.paths[to]
}

// Send sends a datagram to an address or label. Callers may treat a failure as packet
// loss.
func (m *Mux) Send(b []byte, to netip.AddrPort) (int, error) { return m.SendFrom(b, to, m.Source(to)) }

// SendFrom is like Send but sends from the given local address.
func (m *Mux) SendFrom(b []byte, to netip.AddrPort, local netip.Addr) (int, error) {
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

// PeerAddr returns the address to report to a peer as its own. It differs from the
// argument only for labels.
func (m *Mux) PeerAddr(from netip.AddrPort) netip.AddrPort {
	if p := m.Path(from); p != nil {
		return p.Peer
	}
	return from
}

// Transport returns the name of the transport that reaches to, or "" if to is zero.
func (m *Mux) Transport(to netip.AddrPort) string {
	switch p := m.Path(to); {
	case !to.IsValid():
		return ""
	case p != nil:
		return p.Transport
	case isLabel(to.Addr()): // the path has just been closed
		return TransportTCP
	default:
		return TransportUDP
	}
}

// Stalled reports whether the path to a peer has accepted no data for a while.
func (m *Mux) Stalled(to netip.AddrPort, now time.Time) bool {
	p := m.Path(to)
	if p == nil {
		return false
	}
	w, ok := p.Writer.(interface{ Stalled(now time.Time) bool })
	return ok && w.Stalled(now)
}

// NotifyEnded calls Ended on every path among the addresses of a session that has
// ended.
func (m *Mux) NotifyEnded(addrs []netip.AddrPort) {
	for _, a := range addrs {
		if p := m.Path(a); p != nil && p.Ended != nil {
			p.Ended()
		}
	}
}

// rewriteResponse replaces a Binding success response from pion/ice, which reports the
// label as the peer's address, with one that reports the real address. It returns other
// datagrams unchanged.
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

// STUNConn returns a connection through which a STUN and TURN server can share the
// media port. It receives the STUN and ChannelData messages that are not connectivity
// checks, which are dropped until the first call. Only the connection from the latest
// call receives them.
func STUNConn(m *Mux) net.PacketConn {
	p := NewPipe(m, stunServerQueue, m.Send)
	m.stunServer.Store(p)
	return stunConn{p, m.conn}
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
