package bench

import "net/netip"

// network carries the datagrams of all viewers. It passes received datagrams to
// viewer.handle with fleet.mu held.
type network interface {
	// open binds a socket for v.
	open(bind netip.Addr, v *viewer) (socket, error)
	// close stops the readers. All sockets must be closed first.
	close() error
}

// socket is the UDP socket of one viewer.
type socket interface {
	local() netip.AddrPort
	connect(to netip.AddrPort) error
	send(datagram []byte) error
	// drops returns the number of datagrams dropped because the receive buffer was
	// full.
	drops() uint64
	close() error
}

const (
	maxDatagram = 1600
	// recvBufferSize holds several seconds of a typical stream, so a generator that
	// shares its processor can read late without loss.
	recvBufferSize = 4 << 20
)
