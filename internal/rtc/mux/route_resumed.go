package mux

import (
	"net/netip"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/stun/v4"
)

// Pair is the path of a publisher over UDP.
type Pair struct {
	Remote netip.AddrPort `json:"remote"`
	Local  netip.Addr     `json:"local"` // zero for any
}

// Pair returns where the route sends to. ok is false if there is no such address, or if it is that of
// a Path, which ends with the process.
func (r *Route) Pair() (p Pair, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Pair{Remote: r.to, Local: r.mux.Source(r.to)}, r.transport == TransportUDP
}

// Resume makes a new route continue the ICE session of an earlier process, which last received a datagram
// at heard. The route then answers checks itself, and passes DTLS records only to its Observer.
func (r *Route) Resume(g *Generation, p Pair, heard time.Time) {
	r.isResumed = true
	r.lastReceived.Store(heard.UnixNano())
	r.addrs = []netip.AddrPort{p.Remote}
	r.to = p.Remote
	r.transport = TransportUDP
	r.mux.Bind(p.Remote, r)
	r.mux.SelectSource(p.Remote, p.Local, true)
	r.Add(g)
}

// answer sends the response to a valid check. The first check selects its address even without
// nominating it, because a proxy in front of a container gives the peer a new one after a restart.
func (r *Route) answer(response []byte, from netip.AddrPort, local netip.Addr, nominated bool) {
	selects := nominated || r.firstCheck.Load() == 0
	r.accept(from)
	r.mux.SelectSource(from, local, selects)
	if selects {
		r.noteDestination(from)
	}
	_, _ = r.mux.SendFrom(response, from, local) // a failed write is like packet loss
}

// Send sends a datagram of a resumed route to the selected address.
func (r *Route) Send(b []byte) (int, error) {
	r.mu.Lock()
	to := r.to
	r.mu.Unlock()
	r.lastSent.Store(time.Now().UnixNano())
	return r.mux.Send(b, to)
}

// Probe sends a check to the peer of a resumed route. Chromium deletes its pairs after 15 s without a
// response, and creates one again for the source of a valid check (RFC 8445 section 7.3.1.4).
func (r *Route) Probe() {
	const hostPriority = 126<<24 | 0xffff<<8 | 255
	r.mu.Lock()
	if len(r.generations) == 0 { // it is closed
		r.mu.Unlock()
		return
	}
	g := r.generations[len(r.generations)-1]
	r.mu.Unlock()
	check, err := stun.Build(stun.BindingRequest, stun.TransactionID, stun.NewUsername(g.Remote.UFrag+":"+g.Local.UFrag),
		ice.AttrControlled(0), ice.PriorityAttr(hostPriority), stun.NewShortTermIntegrity(g.Remote.Pwd), stun.Fingerprint)
	if err == nil {
		_, _ = r.Send(check.Raw) // a failed write is like packet loss
	}
}
