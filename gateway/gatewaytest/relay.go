package gatewaytest

import (
	"errors"
	"net"
	"net/netip"
	"sync"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/udp"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// UDPRelay is an emulated link on loopback that needs no privileges. It forwards
// packets between the senders to Addr and the target, using a separate port for each
// sender.
type UDPRelay struct {
	Addr     netip.AddrPort
	Up, Down *Direction // towards the target, and back

	env    *env.Env
	conn   udp.Socket
	target netip.AddrPort
	done   sync.WaitGroup

	mu     sync.Mutex
	legs   map[netip.AddrPort]udp.Socket // by sender; guarded by mu
	closed bool                          // guarded by mu
}

// NewUDPRelay starts a relay in front of target that runs until the test ends. The
// optional observers up and down see each packet that enters their direction.
func NewUDPRelay(t testing.TB, target netip.AddrPort, seed uint64, up, down func([]byte, Fate)) *UDPRelay {
	t.Helper()
	clients := sim.ClientEnv(t)
	conn, err := clients.ListenUDP("udp", netip.AddrPortFrom(target.Addr(), 0))
	if err != nil {
		t.Fatalf("relay: %v", err)
	}
	r := &UDPRelay{
		Addr:   conn.LocalAddr().(*net.UDPAddr).AddrPort(),
		Up:     NewDirection(seed, up),
		Down:   NewDirection(seed+1, down),
		env:    clients,
		conn:   conn,
		target: target,
		legs:   map[netip.AddrPort]udp.Socket{},
	}
	r.done.Go(func() {
		readAll(conn, func(packet []byte, from netip.AddrPort) {
			if leg := r.leg(from); leg != nil {
				r.Up.Send(packet, func(b []byte) { _, _ = leg.WriteToUDPAddrPort(b, target) }) // a relay drops what it cannot send
			}
		})
	})
	t.Cleanup(r.close)
	return r
}

// leg returns the socket towards the target for a sender, nil after close.
func (r *UDPRelay) leg(from netip.AddrPort) udp.Socket {
	r.mu.Lock()
	defer r.mu.Unlock()
	if leg := r.legs[from]; leg != nil || r.closed {
		return leg
	}
	leg, err := r.env.ListenUDP("udp", netip.AddrPortFrom(r.target.Addr(), 0))
	if err != nil {
		return nil
	}
	r.legs[from] = leg
	r.done.Go(func() {
		readAll(leg, func(packet []byte, _ netip.AddrPort) {
			r.Down.Send(packet, func(b []byte) { _, _ = r.conn.WriteToUDPAddrPort(b, from) })
		})
	})
	return leg
}

func (r *UDPRelay) close() {
	r.mu.Lock()
	r.closed = true
	for _, leg := range r.legs {
		leg.Close()
	}
	r.mu.Unlock()
	r.conn.Close()
	r.done.Wait()
	r.Up.Close()
	r.Down.Close()
}

// readAll calls f with a copy of each packet until conn is closed. It ignores other
// errors, such as ICMP errors while the target is not listening yet.
func readAll(conn udp.Socket, f func(packet []byte, from netip.AddrPort)) {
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
