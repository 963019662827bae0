// Package env is what a node takes from the machine around it. Tests replace it to run
// whole nodes on an in-memory network, in virtual time.
package env

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/sluicemedia/sluice/internal/base/systemd"
	"github.com/sluicemedia/sluice/internal/base/udp"
)

// Network opens sockets in place of the operating system.
type Network interface {
	Listen(ctx context.Context, network, address string) (net.Listener, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
	ListenUDP(at netip.AddrPort) (udp.Socket, error)
}

// Env is the environment of a node that runs inside a test or under a service manager. A nil *Env
// is that of any other node with a process of its own, on the operating system's network.
type Env struct {
	// Sockets is set under a service manager. The other fields are for tests.
	Sockets *systemd.Sockets
	// Network is nil for the operating system's network.
	Network Network
	// Inspect, if not nil, receives the node's main components before it runs.
	Inspect func(component any)
	// CPU, if not nil, returns the cumulative CPU time that the node should measure.
	CPU func() time.Duration
	// Lookup, if not nil, resolves the node's own names, like net.Resolver.LookupNetIP.
	Lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	// Interfaces, if not nil, returns the addresses of the machine's interfaces.
	Interfaces func() []netip.Addr
}

// LookupNetIP resolves one of the node's own names.
func (e *Env) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	if e != nil && e.Lookup != nil {
		return e.Lookup(ctx, network, host)
	}
	return net.DefaultResolver.LookupNetIP(ctx, network, host)
}

// CPUTime returns the CPU time of a node that shares its process.
func (e *Env) CPUTime() time.Duration {
	if e.CPU == nil {
		return 0
	}
	return e.CPU()
}

// SharesProcess reports whether the process does other work too, so that its CPU time
// says nothing about the node's load.
func (e *Env) SharesProcess() bool { return e != nil && e.Sockets == nil }

// IsSupervised reports whether a service manager may hold the sockets.
func (e *Env) IsSupervised() bool { return e != nil && e.Sockets != nil }

// IsSimulated reports whether the network has been replaced.
func (e *Env) IsSimulated() bool { return e != nil && e.Network != nil }

// ListenTCP opens a listener on HOST:PORT.
func (e *Env) ListenTCP(address string) (net.Listener, error) {
	if e.IsSimulated() {
		return e.Network.Listen(context.Background(), "tcp", address) //nolint:forbidigo // as in net.Listen
	}
	if e.IsSupervised() {
		return e.Sockets.ListenTCP(address)
	}
	return net.Listen("tcp", address)
}

// ListenUDP opens a socket. That of the operating system is a *net.UDPConn.
func (e *Env) ListenUDP(network string, at netip.AddrPort) (_ udp.Socket, err error) {
	if e.IsSimulated() {
		return e.Network.ListenUDP(at)
	}
	var c *net.UDPConn
	if e.IsSupervised() {
		c, err = e.Sockets.ListenUDP(network, at)
	} else {
		c, err = net.ListenUDP(network, net.UDPAddrFromAddrPort(at))
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Dialer returns the function that opens connections: that of system, unless the network
// is simulated.
func (e *Env) Dialer(system *net.Dialer) func(ctx context.Context, network, address string) (net.Conn, error) {
	if e.IsSimulated() {
		return e.Network.DialContext
	}
	return system.DialContext
}

// Transport returns an HTTP transport for a simulated network, and otherwise nil, which
// leaves a client its own.
func (e *Env) Transport() http.RoundTripper {
	if e.IsSimulated() {
		return &http.Transport{DialContext: e.Network.DialContext}
	}
	return nil
}
