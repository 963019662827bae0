package memnet

import (
	"context"
	"net"
	"sync"
	"time"
)

// Host is a machine on a Network, at a distance from other hosts. Opening a connection
// between two hosts takes a round trip, as with TCP.
type Host struct {
	network *Network
	site    string
	rtt     time.Duration

	mu     sync.Mutex    // guards thawed
	thawed chan struct{} // nil unless the host is frozen
}

// Host adds a host. rtt is its round-trip time to the hosts of other sites.
func (n *Network) Host(site string, rtt time.Duration) *Host {
	return &Host{network: n, site: site, rtt: rtt}
}

// Listen is like Network.Listen.
func (h *Host) Listen(_ context.Context, _, address string) (net.Listener, error) {
	return h.network.listen(h, address)
}

// DialContext is like Network.DialContext.
func (h *Host) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return h.network.dial(ctx, h, network, address)
}

// Freeze holds back all data from and to the host until thaw is called. Connections to it
// still open, as they do to a stopped process.
func (h *Host) Freeze() (thaw func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	thawed := make(chan struct{})
	h.thawed = thawed
	return sync.OnceFunc(func() { close(thawed) })
}

// path joins two hosts. One that is nil is near to every other, and never frozen.
type path [2]*Host

// distance returns the one-way delay between the sites.
func (p path) distance() time.Duration {
	if p[0] == nil || p[1] == nil || p[0].site == p[1].site {
		return 0
	}
	return max(p[0].rtt, p[1].rtt) / 2
}

func (p path) waitThawed() {
	for _, h := range p {
		if h == nil {
			continue
		}
		h.mu.Lock()
		thawed := h.thawed
		h.mu.Unlock()
		if thawed != nil {
			<-thawed
		}
	}
}
