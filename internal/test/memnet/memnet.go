// Package memnet is an in-memory TCP and UDP network for tests that run under
// testing/synctest, whose clock does not advance while a goroutine waits on a real socket.
//
// Hosts share one space of addresses, like processes on loopback. A host is the unit of
// delay, loss, partitions and crashes.
package memnet

import (
	"math/rand/v2"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

const (
	// latency is the least one-way delay. Without it, a request loop would keep the
	// virtual clock from advancing.
	latency = time.Millisecond
	// deadPeerTimeout is how long a connection survives a partition. Package link sets
	// the same on the sockets between nodes.
	deadPeerTimeout = 2 * time.Second
	// bufferSize is how many bytes may wait for a reader.
	bufferSize = 4 << 20
	// firstPort is the lowest port that port 0 selects.
	firstPort = 10000
)

// Network connects hosts. Create it inside the bubble that uses it.
type Network struct {
	mu        sync.Mutex // guards the fields below, and all hosts and sockets
	random    *rand.Rand
	lastPort  uint16
	listeners map[netip.AddrPort]*listener
	sockets   map[netip.AddrPort]*socket
	conns     map[*conn]struct{}
	lastSide  int    // see Host.side
	reopened  signal // a partition or a freeze has ended
}

// New returns an empty network. The seed decides which datagrams are lost.
func New(seed uint64) *Network {
	return &Network{
		random:    rand.New(rand.NewPCG(seed, 0)),
		listeners: map[netip.AddrPort]*listener{}, sockets: map[netip.AddrPort]*socket{}, conns: map[*conn]struct{}{},
	}
}

// Partition separates the hosts from all others except those from [Network.Outside], until
// heal is called. Datagrams across it are lost. Connections stall, and fail after 2 s.
func (n *Network) Partition(hosts ...*Host) (heal func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lastSide++
	side := n.lastSide
	for _, h := range hosts {
		h.side = side
	}
	timeout := n.timeOutConnections(func(end *Host) bool { return end.side == side })
	return func() {
		timeout.Stop()
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, h := range hosts {
			if h.side == side {
				h.side = 0
			}
		}
		n.reopened.notify()
	}
}

// timeOutConnections starts a timer that fails the connections of the affected hosts, if they are
// still cut after deadPeerTimeout.
func (n *Network) timeOutConnections(isAffected func(*Host) bool) *time.Timer {
	return time.AfterFunc(deadPeerTimeout, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		for c := range n.conns {
			if c.path.isCutEitherWay() && (isAffected(c.path.from) || isAffected(c.path.to)) {
				c.fail(syscall.ETIMEDOUT)
			}
		}
	})
}

// bind returns at with its port selected, if it is free in table.
func bind[S any](n *Network, table map[netip.AddrPort]*S, at netip.AddrPort) (netip.AddrPort, error) {
	ip := at.Addr().Unmap()
	if !ip.IsValid() || ip.IsUnspecified() {
		ip = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	bound := netip.AddrPortFrom(ip, at.Port())
	for at.Port() == 0 && (bound.Port() == 0 || table[bound] != nil) {
		n.lastPort = max(n.lastPort+1, firstPort)
		bound = netip.AddrPortFrom(ip, n.lastPort)
	}
	if table[bound] != nil {
		return bound, os.NewSyscallError("bind", syscall.EADDRINUSE)
	}
	return bound, nil
}

// signal wakes the goroutines that wait for a change. The zero value is ready to use.
type signal struct{ waiting chan struct{} }

func (s *signal) next() <-chan struct{} {
	if s.waiting == nil {
		s.waiting = make(chan struct{})
	}
	return s.waiting
}

func (s *signal) notify() {
	if s.waiting != nil {
		close(s.waiting)
		s.waiting = nil
	}
}

// wait releases n.mu until changed is closed, a path reopens, or the first of the times
// after checked has come. The caller reads checked before it tests those times, because outside a
// bubble one may come between that test and the wait.
func (n *Network) wait(checked time.Time, changed <-chan struct{}, times ...time.Time) {
	var first time.Time
	for _, at := range times {
		if at.After(checked) && (first.IsZero() || at.Before(first)) {
			first = at
		}
	}
	var timeout <-chan time.Time
	if !first.IsZero() {
		timer := time.NewTimer(time.Until(first))
		defer timer.Stop()
		timeout = timer.C
	}
	reopened := n.reopened.next()
	n.mu.Unlock()
	defer n.mu.Lock()
	select {
	case <-changed:
	case <-reopened:
	case <-timeout:
	}
}

// hasCome reports whether at is set and not in the future.
func hasCome(at time.Time) bool { return !at.IsZero() && !time.Now().Before(at) }
