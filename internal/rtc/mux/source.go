package mux

import (
	"net"
	"net/netip"
	"syscall"

	"github.com/sluicemedia/sluice/internal/base/errno"
)

// sources remembers which local address each peer sends to. A socket that is bound
// to all addresses would otherwise send from the one that the routes select, and
// peers and their NATs discard that. It is guarded by mux.mu and stays empty if
// the socket has one address.
type sources struct {
	ofPeer map[netip.AddrPort]netip.Addr // for the keys of mux.addrs
	// ofCheck holds the checks that pion/ice has not answered yet. One peer address may
	// check several local ones at the same time.
	ofCheck map[checkID]checkedPair
}

// checkID identifies a connectivity check and its response.
type checkID struct {
	peer        netip.AddrPort
	transaction [12]byte
}

// checkedPair is the local side of an authenticated check.
type checkedPair struct {
	local     netip.Addr
	nominated bool
}

func newSources() sources {
	return sources{ofPeer: make(map[netip.AddrPort]netip.Addr), ofCheck: make(map[checkID]checkedPair)}
}

// Source returns the local address to send to a peer from; zero means any.
func (m *Mux) Source(peer netip.AddrPort) netip.Addr {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.sources.ofPeer[peer]
}

// SelectSource records the local address of a bound peer's first check, of any that
// nominates, and of any after the machine has lost the recorded address: a router may forward
// the same public address to the new one. It reports whether the address changed.
func (m *Mux) SelectSource(peer netip.AddrPort, local netip.Addr, nominated bool) bool {
	if !local.IsValid() {
		return false
	}
	if current := m.Source(peer); current == local || current.IsValid() && !nominated && !isLost(current) {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.addrs[peer] == nil {
		return false
	}
	m.sources.ofPeer[peer] = local
	return true
}

// isLost reports whether the machine no longer has an address. Binding is cheaper than listing the
// interfaces, and also knows addresses that only a local route provides.
func isLost(local netip.Addr) bool {
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(local, 0)))
	if err == nil {
		_ = c.Close() // nothing was sent
	}
	return errno.Is(err, syscall.EADDRNOTAVAIL)
}

// expectResponse remembers the authenticated check in r until sendResponse.
func (m *Mux) expectResponse(r *Responder, peer netip.AddrPort) {
	if !r.Destination.IsValid() {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.sources.ofCheck) >= maxPending {
		clear(m.sources.ofCheck) // checks are repeated
	}
	m.sources.ofCheck[checkID{peer, [12]byte(r.request.transaction())}] = checkedPair{r.Destination, r.request.nominates}
}

// sendResponse sends a STUN message for pion/ice. A response leaves from the address
// that its check was sent to (RFC 8489 section 6.3.4).
func (m *Mux) sendResponse(b []byte, to netip.AddrPort) (int, error) {
	id := checkID{to, [12]byte(b[8:stunHeader])}
	m.mu.Lock()
	pair, ok := m.sources.ofCheck[id]
	delete(m.sources.ofCheck, id)
	m.mu.Unlock()
	if !ok {
		return m.Send(b, to)
	}
	m.SelectSource(to, pair.local, pair.nominated)
	return m.SendFrom(b, to, pair.local)
}
