package session

import (
	"net"
	"net/netip"

	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

// The transports over which a peer can be reached.
const (
	TransportUDP   = mux.TransportUDP
	TransportTCP   = mux.TransportTCP   // ICE-TCP (RFC 6544)
	TransportRelay = mux.TransportRelay // TURN (RFC 8656), through this node's own server
)

// SocketBuffer is the send and receive buffer size that is requested for the media socket, in bytes.
const SocketBuffer = mux.SocketBuffer

// PathConfig describes a Path.
type PathConfig struct {
	Peer      netip.AddrPort // the address reported to the peer as its own
	Transport string         // TransportTCP or TransportRelay
	Writer    egress.DatagramWriter
	// Ended, if not nil, is called after a session that used the path has ended and
	// sent close_notify.
	Ended func()
}

// Path is a connection to a peer that does not use the UDP socket, such as a TURN
// allocation. Sessions use it like any other address.
type Path struct {
	PathConfig
	path *mux.Path
}

// OpenPath registers a path to a peer. The caller must close it.
func (t *Table) OpenPath(c PathConfig) *Path {
	p := &Path{PathConfig: c}
	p.path = mux.OpenPath(t.mux, (*mux.PathConfig)(&p.PathConfig))
	return p
}

// Receive handles a datagram from the peer. It may overwrite b, but does not block or
// retain it. It must not be called concurrently.
func (p *Path) Receive(b []byte) { p.path.Receive(b) }

// Bound reports whether the path has ever belonged to a session, which means that the
// peer knew the session's credentials.
func (p *Path) Bound() bool { return p.path.Bound() }

// Close unregisters the path. Datagrams sent to it afterwards are dropped.
func (p *Path) Close() { p.path.Close() }

// STUNConn returns a connection through which a STUN and TURN server can share the
// media port. It receives the STUN and ChannelData messages that are not connectivity
// checks, which are dropped until the first call. Only the connection from the latest
// call receives them.
func (t *Table) STUNConn() net.PacketConn { return mux.STUNConn(t.mux) }

// ServeTCP serves an ICE-TCP connection and then closes it. It returns when the
// connection's session ends, when the peer closes it, or after a few seconds if it
// belongs to no session.
func (t *Table) ServeTCP(c net.Conn) { t.tcp.Serve(c) }

// RelayRefused records that a TURN server has refused a client. The client is
// identified by the public ID of the session that its credentials name, and by its
// address, since the credentials may predate the session. Loopback addresses are
// ignored because many clients share them.
func (t *Table) RelayRefused(session string, from netip.Addr) {
	t.mux.Traces.AddRelayRefusal(session, from)
}

// InterfaceAddresses returns the addresses of the interfaces whose names pass accepts,
// IPv4 first. It returns loopback addresses, regardless of pass, only if there are no
// others.
func InterfaceAddresses(pass func(name string) bool) ([]netip.Addr, error) {
	return mux.InterfaceAddresses(pass)
}
