package session

import (
	"net"
	"net/netip"

	"github.com/sluicemedia/sluice/internal/rtc/mux"
)

// OpenPath registers a path to a peer. The caller must close it.
func (t *Table) OpenPath(c mux.PathConfig) *mux.Path { return mux.OpenPath(t.mux, &c) }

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
