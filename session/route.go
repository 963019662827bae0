package session

import (
	"crypto/rand"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxAddresses is how many source addresses one session may have at a time.
	maxAddresses = 8
	// maxPending bounds the publishers' checks that wait for an answer.
	maxPending = 4096
	// KeepaliveInterval is how long nothing may be sent to a peer; RFC 8445 section
	// 11 wants 15 s or less.
	KeepaliveInterval = 10 * time.Second
)

// Route is one publisher as the mux sees it. Its checks, when they are in
// order, and, once the ice package has answered one with success, everything
// from that check's sender go to the publishers' side of the socket.
type Route struct {
	mux                 *mux
	observer            diag
	lastCheck           atomic.Int64 // unix nanoseconds
	firstCheck          atomic.Int64 // the first one
	lastHeard           atomic.Int64
	lastSent            atomic.Int64
	SuppressCloseNotify bool       // is told no goodbye; set before there are addresses
	mu                  sync.Mutex // guards what follows; taken before mux.mu
	generations         []*Generation
	addrs               []netip.AddrPort // oldest first
	to                  netip.AddrPort   // where what is no check was sent last
	transport           string           // what that is reached by
	closed              bool
}

// newRoute makes the route of a publisher. Nothing passes before add.
func (m *mux) newRoute() *Route { return &Route{mux: m} }

// Add lets checks of an ICE session, and what follows from their sender, pass to
// the publishers' side.
func (r *Route) Add(g *Generation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	r.generations = append(r.generations, g)
	r.mux.AddUfrag(g.Local.UFrag, r)
}

// Remove takes an ICE session away by its ufrag; the addresses stay.
func (r *Route) Remove(ufrag string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := r.find(ufrag); i >= 0 {
		r.generations = slices.Delete(r.generations, i, i+1)
		r.mux.RemoveUfrag(ufrag)
	}
}

// find is the index of a generation by its ufrag, below 0 when it is not there.
// r.mu is held.
func (r *Route) find(ufrag string) int {
	return slices.IndexFunc(r.generations, func(g *Generation) bool { return g.Local.UFrag == ufrag })
}

// close forgets the publisher, its ufrags and its addresses.
func (r *Route) close() {
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		return
	}
	r.closed = true
	for _, g := range r.generations {
		r.mux.RemoveUfrag(g.Local.UFrag)
	}
	addrs := r.addrs
	r.mux.Unbind(r, addrs...)
	r.generations, r.addrs = nil, nil
	r.mu.Unlock()
	r.mux.NotifyEnded(addrs)
}

// LastCheck tells when the last check was answered with success; zero: never.
func (r *Route) LastCheck() time.Time { return unixTime(r.lastCheck.Load()) }

// LastReceived tells when anything came from one of the publisher's addresses.
func (r *Route) LastReceived() time.Time { return unixTime(r.lastHeard.Load()) }

func unixTime(nanoseconds int64) time.Time {
	if nanoseconds == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanoseconds)
}

// check passes a check on, unless there is something wrong with it: the ice
// package answers checks that a viewer's would be refused for, those with an
// attribute that nobody understands (RFC 8489 section 6.3.1) or with a wrong
// FINGERPRINT. Its answer is what makes the sender's address the publisher's:
// see writeSide.
func (r *Route) check(res *Responder, b []byte, from netip.AddrPort) {
	m := r.mux
	r.observer.checks.Add(1)
	r.mu.Lock()
	var g *Generation
	if i := r.find(string(res.Local)); i >= 0 {
		g = r.generations[i]
	}
	r.mu.Unlock()
	if g == nil { // dropped just now
		m.drop(DropUnknownUfrag)
		return
	}
	if p := m.Path(from); p != nil {
		p.generation.Store(g)
	}
	if verdict, reply := res.Verify(g, m.PeerAddr(from)); verdict != CheckAccepted && verdict != CheckNominated {
		m.Counters.Checks[verdict].Add(1)
		if verdict == CheckIntegrity {
			m.Traces.Add(res.Remote, time.Now()) // of who has an older answer
		}
		if len(reply) > 0 {
			// What cannot be sent is as lost as on the network: checks are repeated.
			_, _ = m.SendFrom(reply, from, res.Destination)
		}
		return
	}
	r.observer.CheckAccepted(res.request.nominates)
	m.expectResponse(res, from)
	m.mu.Lock()
	if len(m.pending) >= maxPending {
		clear(m.pending) // a flood of forged checks; real ones are repeated
	}
	m.pending[from] = r
	m.mu.Unlock()
	if !m.Publishers.Push(b, from) {
		m.drop(DropQueue)
	}
}

// datagram passes on what comes from an address of the publisher.
func (r *Route) datagram(b []byte, from netip.AddrPort) {
	r.lastHeard.Store(time.Now().UnixNano())
	if IsDTLS(b) {
		r.observer.ReceivedDTLS(b)
	}
	if !r.mux.Publishers.Push(b, from) {
		r.mux.drop(DropQueue)
	}
}

// accept makes from an address of the publisher.
func (r *Route) accept(from netip.AddrPort) {
	now := time.Now().UnixNano()
	r.lastCheck.Store(now)
	r.firstCheck.CompareAndSwap(0, now)
	r.lastHeard.Store(now)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	if i := slices.Index(r.addrs, from); i >= 0 {
		r.addrs = slices.Delete(r.addrs, i, i+1)
	} else if len(r.addrs) == maxAddresses {
		r.mux.Evict(r, r.addrs[0])
		r.addrs = slices.Delete(r.addrs, 0, 1)
	}
	r.addrs = append(r.addrs, from)
	r.mux.Bind(from, r)
}

// KeepAlive sends a Binding indication to the latest address when nothing was
// sent for a while (RFC 8445 section 11): a publisher whose encoder pauses gets
// no reports, and the binding of its NAT would be lost.
func (r *Route) KeepAlive(now time.Time) {
	if now.Sub(unixTime(r.lastSent.Load())) < KeepaliveInterval {
		return
	}
	r.mu.Lock()
	var to netip.AddrPort
	if n := len(r.addrs); n > 0 {
		to = r.addrs[n-1]
	}
	r.mu.Unlock()
	if !to.IsValid() {
		return
	}
	r.lastSent.Store(now.UnixNano())
	r.mux.SendIndication(to)
}

// noteDestination takes note of where the ice package sends what is no check: to the pair that
// was nominated.
func (r *Route) noteDestination(to netip.AddrPort) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.to != to {
		r.to, r.transport = to, r.mux.Transport(to)
	}
}

// Transport names what the publisher is reached by, "" before anything was sent.
func (r *Route) Transport() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.transport
}

// SendIndication sends a Binding indication.
func (m *mux) SendIndication(to netip.AddrPort) {
	var transaction [12]byte
	_, _ = rand.Read(transaction[:]) // never fails
	b := appendFingerprint(appendHeader(nil, bindingIndication, transaction[:]))
	// What cannot be sent is as lost as on the network.
	_, _ = m.Send(b, to)
}

// writePublishers sends for the ice package and watches for its answers to checks.
func (m *mux) writePublishers(b []byte, to netip.AddrPort) (int, error) {
	to = netip.AddrPortFrom(to.Addr().Unmap(), to.Port())
	m.mu.RLock()
	o := m.addrs[to]
	m.mu.RUnlock()
	if r, ok := o.(*Route); ok {
		r.lastSent.Store(time.Now().UnixNano())
		if len(b) > 0 && !isSTUN(b) {
			r.noteDestination(to)
		}
		if len(b) > 0 && b[0] == recordAlert {
			r.observer.SentDTLS(b)
			if encrypted := len(b) > recordHeader && b[4] != 0; encrypted && r.SuppressCloseNotify {
				return len(b), nil
			}
		}
	}
	if len(b) >= 2 && b[0] < 4 {
		m.mu.Lock()
		r := m.pending[to]
		delete(m.pending, to)
		m.mu.Unlock()
		if r != nil && b[0] == 0x01 && b[1] == 0x01 { // binding success response
			r.accept(to)
		}
	}
	if p := m.Path(to); p != nil {
		p.Writer.WriteDatagram(p.rewriteResponse(b))
		return len(b), nil
	}
	if len(b) >= stunHeader && isSTUN(b) {
		return m.sendResponse(b, to)
	}
	return m.Send(b, to)
}
