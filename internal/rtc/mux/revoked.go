package mux

import (
	"net/netip"
	"sync"
	"time"
)

const (
	// revokedRetention is how long checks of an ended ICE session get 403. It is longer than the
	// interval between consent checks (RFC 7675 section 5.1).
	revokedRetention = 10 * time.Second
	// maxRevoked limits the ended ICE sessions that are remembered. The oldest is forgotten first.
	maxRevoked = 8192
)

// revocations holds the ICE sessions that have recently ended.
type revocations struct {
	mu      sync.Mutex // guards the fields below
	byUfrag map[string]revocation
	order   []string // the keys of byUfrag, oldest first
}

type revocation struct {
	generation *Generation
	expires    time.Time
}

// Revoke answers the authentic checks of an ended ICE session with 403 for a while, which tells the
// peer at once that its consent is revoked (RFC 7675 section 5.2).
func (m *Mux) Revoke(g *Generation) {
	r, now := &m.revoked, time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget(now, maxRevoked-1)
	if r.byUfrag == nil {
		r.byUfrag = make(map[string]revocation)
	}
	r.byUfrag[g.Local.UFrag] = revocation{g, now.Add(revokedRetention)}
	r.order = append(r.order, g.Local.UFrag)
}

// ExpireRevoked frees the memory of the ICE sessions that no longer get 403.
func (m *Mux) ExpireRevoked(now time.Time) {
	m.revoked.mu.Lock()
	defer m.revoked.mu.Unlock()
	m.revoked.forget(now, maxRevoked)
}

// forget removes the expired sessions, and the oldest beyond limit. The caller holds r.mu.
func (r *revocations) forget(now time.Time, limit int) {
	for len(r.order) > limit || len(r.order) > 0 && !now.Before(r.byUfrag[r.order[0]].expires) {
		delete(r.byUfrag, r.order[0])
		r.order = r.order[1:]
	}
	if len(r.order) == 0 {
		r.order, r.byUfrag = nil, nil // maps never shrink
	}
}

// refuseRevoked responds to the decoded check if it belongs to a revoked ICE session and is
// authentic. It reports whether it has.
func (m *Mux) refuseRevoked(r *Responder, from netip.AddrPort) bool {
	m.revoked.mu.Lock()
	ended, ok := m.revoked.byUfrag[string(r.Local)]
	m.revoked.mu.Unlock()
	if !ok || !time.Now().Before(ended.expires) {
		return false
	}
	return m.forbid(r, ended.generation, from)
}

// forbid responds with 403 to the decoded check if it is authentic. It reports whether it has.
func (m *Mux) forbid(r *Responder, g *Generation, from netip.AddrPort) bool {
	if result, _ := r.Verify(g, from); result != CheckAccepted && result != CheckNominated {
		return false
	}
	_, _ = m.SendFrom(r.Forbid(g), from, r.Destination) // a failed write is like packet loss
	return true
}
