package session

import (
	"time"

	"github.com/pion/webrtc/v4"
)

// MaxRepeats is how often a viewer gets our last flight again.
const MaxRepeats = maxRepeats

// Limits changes limits that take too long, or too many sessions, to reach in a
// test. Zero leaves one as it is. To be called before anything is opened.
func (t *Table) Limits(joins int, stuck, stray time.Duration) {
	if joins > 0 {
		t.lobby = newHandshakeLimiter(joins)
	}
	if stuck > 0 {
		t.lobby.evictAfter = stuck
	}
	if stray > 0 {
		t.staleAge = stray
	}
}

// Admission changes how long offers wait for their turn, and how many sessions
// of a role may be unconnected; zero leaves one as it is.
func (t *Table) Admission(wait time.Duration, unconnected int64) {
	if wait > 0 {
		t.admission.wait = wait
	}
	if unconnected > 0 {
		t.admission.publishers.limit, t.admission.viewers.limit = unconnected, unconnected
	}
}

// Turn changes how long a turn is believed to take.
func (t *Table) Turn(d time.Duration) { t.admission.meanTime.Store(int64(d)) }

// HandshakeLimit changes how long a viewer's handshake may take.
func (t *Table) HandshakeLimit(d time.Duration) { t.handshakeLimit = d }

// ProposalLimit changes how long offers of the gateway's are good.
func (t *Table) ProposalLimit(d time.Duration) { t.proposalTimeout = d }

// Unconnected counts the viewers that have not connected yet.
func (t *Table) Unconnected() int64 { return t.admission.viewers.unconnected.Load() }

// Sizes tells how much the table and its socket remember of sessions.
func (t *Table) Sizes() (sessions, ufrags, addresses, pending int) {
	ufrags, addresses, pending = t.mux.Sizes()
	return len(t.List()), ufrags, addresses, pending
}

// Phase tells how far a viewer's DTLS is.
func (s *Session) Phase() string {
	v, ok := s.transport.(*viewer)
	if !ok {
		return ""
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return [...]string{"idle", "waiting", "joining", "dropping", "dropped", "closed"}[v.phase]
}

// Proven tells whether a viewer's last flight of ours is needed no more.
func (s *Session) Proven() bool {
	v := s.transport.(*viewer)
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.hasKeys.Load() && v.flight == nil
}

// Repeats returns how often the last flight was sent to a viewer again.
func (s *Session) Repeats() int {
	v := s.transport.(*viewer)
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.repeats
}

// Addresses tells how many source addresses a viewer has.
func (s *Session) Addresses() int {
	v, ok := s.transport.(*viewer)
	if !ok {
		return 0
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.addrs)
}

// KeepAlive is what the sweeper would do for a viewer at an instant.
func (s *Session) KeepAlive(now time.Time) { s.transport.(*viewer).keepAlive(now) }

// Propose is an offer of the gateway's for what is on air.
func Propose(live []webrtc.RTPCodecCapability) *Offer { return propose(live) }

// ReadAnswer reads an answer to it.
func (o *Offer) ReadAnswer(body []byte) (*Offer, error) { return o.parseAnswer(body) }

// Sweep turns the wheel once.
func (t *Table) Sweep(now time.Time) {
	for range t.wheel.slots {
		t.sweepSlot(now)
	}
}

// Sweep checks the session's timeouts as if it were now.
func (s *Session) Sweep(now time.Time) { s.transport.sweep(now) }

// LastHeard returns when the last packet of a publisher arrived.
func (s *Session) LastHeard() time.Time { return s.transport.(*publisher).route.LastReceived() }

// ChecksRefused reports whether a publisher has sent a connectivity check that was refused.
func (s *Session) ChecksRefused() bool {
	return s.noICECause(&s.transport.(*publisher).route.observer, time.Now()) == CauseICERefused
}

// Slots is how many slots the wheel has.
func (t *Table) Slots() int { return len(t.wheel.slots) }

// PretendConnected makes a viewer one whose handshake is over, as far as the
// sweeper sees it.
func (s *Session) PretendConnected() {
	v := s.transport.(*viewer)
	v.mu.Lock()
	v.phase = phaseDropped
	v.mu.Unlock()
	s.markLive("")
}

// MaxStrangers is how many ICE-TCP connections may belong to no session.
const MaxStrangers = MaxUnbound

// MaxAddresses is how many addresses, connections among them, a session may have.
const MaxAddresses = maxAddresses

// SetStrangerLimit changes how long such a connection may stay.
func (t *Table) SetStrangerLimit(d time.Duration) { t.strangerLimit = d }

// TCPConns counts the ICE-TCP connections.
func (t *Table) TCPConns() int {
	t.tcp.mu.Lock()
	defer t.tcp.mu.Unlock()
	return len(t.tcp.conns)
}
