package turnsrv

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

// Config configures a Server.
type Config struct {
	Packets   []net.PacketConn // UDP sockets; the Server closes them
	Listeners []net.Listener   // TCP and TLS; the Server closes them. Accept must fail only after Close

	Keys func() []Key // returns the keys that are currently valid for credentials
	// Ended, if not nil, reports whether a session is known to have ended. Its
	// credentials then open no more allocations.
	Ended func(session string) bool
	// IsLocal, if not nil, reports whether a session belongs to this process. The others may
	// have ended unnoticed, so their credentials have the limits of those without a session.
	IsLocal func(session string) bool
	// Refused, if not nil, is called when an Allocate request is refused, with the
	// session that the username claims and the client's address.
	Refused func(session string, from netip.Addr)

	Media []netip.AddrPort // the media addresses of this process
	// Open creates an in-memory path to one of Media. If it is nil, they are reached
	// through a socket, like those of other nodes.
	Open func(Peer) Way

	// Relayed lists the addresses reported to clients as their relayed address; the
	// first of each family is used. Sockets to other nodes are bound to Bind, or to all
	// addresses if it is zero, and to a port in Ports.
	Relayed []netip.Addr
	Bind    netip.Addr
	Ports   Ports

	Limits Limits
	Log    *slog.Logger

	// Memory is set by the node. Its type is internal, so other programs leave it nil.
	Memory *memory.Ledger

	// Env is for the tests of this module. Leave it nil.
	Env *env.Env
}

// Peer is the client's end of an in-memory path from an allocation to local media.
type Peer struct {
	Relayed netip.AddrPort // the client's address as the media server sees it
	Writer  Writer         // sends to the client
	Ended   func()         // to be called when the session that uses the path ends
}

// Writer sends datagrams. WriteDatagram must not block or retain b, and returns false
// if it dropped the datagram.
type Writer interface {
	WriteDatagram(b []byte) bool
}

// Way is an in-memory path to the media server of this process. Receive may overwrite
// b, must not block or retain it, and is called by one goroutine at a time.
type Way interface {
	Receive(b []byte)
	Close()
}

// Limits caps the resources that clients can use. Loopback addresses are exempt from
// the per-address limits.
type Limits struct {
	Allocations          int           // per node
	AllocationsOfSession int           // per session; a browser creates one for each server and interface
	AllocationsOfAddress int           // per address, for credentials that belong to no local session
	Connections          int           // TCP and TLS connections per node
	ConnectionsOfAddress int           // TCP and TLS connections per IPv4 address or IPv6 /64
	Bytes                int64         // per second and allocation, in both directions together
	Challenges           int           // responses per second to unauthenticated requests from one /24 or /56
	ChallengesOfAll      int           // responses per second to all unauthenticated requests
	Idle                 time.Duration // timeout of a connection without an allocation
}

// DefaultLimits returns the limits that a node uses.
func DefaultLimits() Limits {
	return Limits{
		Allocations: 4096, AllocationsOfSession: 16, AllocationsOfAddress: 256,
		Connections: 4096, ConnectionsOfAddress: 256,
		Bytes: 5_000_000, Challenges: 20, ChallengesOfAll: 2000, Idle: 30 * time.Second,
	}
}

// Ports is a range of UDP ports.
type Ports struct{ First, Last uint16 }

// ParsePorts parses a range of the form FIRST-LAST.
func ParsePorts(text string) (Ports, error) {
	first, last, ok := strings.Cut(text, "-")
	a, err := strconv.ParseUint(first, 10, 16)
	b, errLast := strconv.ParseUint(last, 10, 16)
	if !ok || err != nil || errLast != nil || a == 0 || b < a {
		return Ports{}, fmt.Errorf("%q is not a range of ports such as 49152-65535", text)
	}
	return Ports{uint16(a), uint16(b)}, nil
}

func (c *Config) check() error {
	switch {
	case len(c.Packets)+len(c.Listeners) == 0:
		return errors.New("turnsrv: nothing to listen on")
	case c.Keys == nil || c.Log == nil:
		return errors.New("turnsrv: Keys and Log are required")
	case len(c.Relayed) == 0 || c.Ports.First == 0 || c.Ports.Last < c.Ports.First:
		return errors.New("turnsrv: no address to relay from")
	}
	return nil
}
