package memnet

import (
	"syscall"
	"time"
)

// Host is a machine on a Network. It implements env.Network and link.Network.
type Host struct {
	network *Network
	outside bool

	// The network's mutex guards these.
	site    string
	rtt     time.Duration
	loss    float64
	side    int  // hosts on different sides of a partition cannot reach each other
	mute    bool // nothing that it sends reaches another host
	deaf    bool // nothing from another host reaches it
	frozen  bool
	crashed bool
	traffic Traffic
}

// Traffic counts what a host has sent and received by TCP, without headers. It leaves out
// the hosts from [Network.Outside].
type Traffic struct{ Bytes, Writes int }

// Traffic returns the host's totals.
func (h *Host) Traffic() Traffic {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	return h.traffic
}

// Host adds a host. rtt is its round-trip time to the hosts of other sites.
func (n *Network) Host(site string, rtt time.Duration) *Host {
	return &Host{network: n, site: site, rtt: rtt}
}

// Outside adds a host for clients. It is near to every other, and reaches both sides of a
// partition.
func (n *Network) Outside() *Host { return &Host{network: n, outside: true} }

func (h *Host) change(f func()) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	f()
	h.network.reopened.notify()
}

// Move gives the host another site and round-trip time.
func (h *Host) Move(site string, rtt time.Duration) { h.change(func() { h.site, h.rtt = site, rtt }) }

// SetLoss sets the fraction of the datagrams from and to the host that is lost.
func (h *Host) SetLoss(fraction float64) { h.change(func() { h.loss = fraction }) }

// Freeze holds back all data from and to the host until thaw is called, and loses its
// datagrams. Connections to it still open, as they do to a stopped process.
func (h *Host) Freeze() (thaw func()) {
	h.change(func() { h.frozen = true })
	return func() { h.change(func() { h.frozen = false }) }
}

// CutOutgoing loses what the host sends to others, except to those from [Network.Outside], until
// heal is called. Its connections still receive, but fail after 2 s, and new ones do not open.
func (h *Host) CutOutgoing() (heal func()) { return h.cutOneWay(&h.mute) }

// CutIncoming is like [Host.CutOutgoing] for the other direction.
func (h *Host) CutIncoming() (heal func()) { return h.cutOneWay(&h.deaf) }

func (h *Host) cutOneWay(isCut *bool) (heal func()) {
	h.change(func() { *isCut = true })
	timeout := h.network.timeOutConnections(func(end *Host) bool { return end == h })
	return func() {
		timeout.Stop()
		h.change(func() { *isCut = false })
	}
}

// Crash does to the network what killing the host's process does: its connections end, its
// ports are free, and nothing that it sends afterwards arrives.
func (h *Host) Crash() {
	n := h.network
	h.change(func() {
		h.crashed = true
		for _, l := range n.listeners {
			if l.host == h {
				delete(n.listeners, l.at)
			}
		}
		for _, s := range n.sockets {
			if s.host == h {
				delete(n.sockets, s.at)
			}
		}
		for c := range n.conns {
			if c.path.from == h {
				c.fail(syscall.ECONNRESET)
			}
		}
	})
}

// path leads from one host to another.
type path struct{ from, to *Host }

// count adds a write to the Traffic of both ends.
func (p path) count(size int) {
	if !p.from.outside && !p.to.outside {
		for _, h := range []*Host{p.from, p.to} {
			h.traffic.Bytes += size
			h.traffic.Writes++
		}
	}
}

// distance returns the one-way delay between the sites.
func (p path) distance() time.Duration {
	if p.from.outside || p.to.outside || p.from.site == p.to.site {
		return 0
	}
	return max(p.from.rtt, p.to.rtt) / 2
}

// arrival returns when data that is sent now arrives.
func (p path) arrival() time.Time { return time.Now().Add(max(latency, p.distance())) }

func (p path) reversed() path { return path{p.to, p.from} }

func (p path) isCut() bool {
	if p.from.outside || p.to.outside || p.from == p.to {
		return false
	}
	return p.from.side != p.to.side || p.from.mute || p.to.deaf
}

// isCutEitherWay reports whether TCP fails on the path, because it needs both directions.
func (p path) isCutEitherWay() bool { return p.isCut() || p.reversed().isCut() }

func (p path) isOpen() bool { return !p.isCut() && !p.from.frozen && !p.to.frozen }
