package mux

import (
	"crypto/rand"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// MaxAddresses is how many source addresses one session may have at a time.
	MaxAddresses = 8
	// maxPending limits the publishers' checks that wait for a response.
	maxPending = 4096
	// KeepaliveInterval is the longest time without a packet to a peer. RFC 8445
	// section 11 recommends 15 s.
	KeepaliveInterval = 10 * time.Second
)

// The content type of a DTLS alert and the size of a record header (RFC 6347 section 4.1).
const (
	recordAlert  = 21
	recordHeader = 13
)

// Observer is notified of a Route's connectivity checks and DTLS records, but not of its
// media. Its methods must not block or retain b, and may be called concurrently.
type Observer interface {
	CheckReceived()               // any check, valid or not
	CheckAccepted(nominated bool) // a valid check
	ReceivedDTLS(b []byte)
	SentDTLS(b []byte) // alerts only
}

// MediaReceiver receives a publisher's SRTP and SRTCP packets.
type MediaReceiver interface {
	// ReceiveMedia may modify b, but must not block or retain it. It reports false if it
	// dropped the packet for lack of space. It may be called concurrently. If busy is
	// set, the read loop is falling behind, and the work should be left to another
	// goroutine.
	ReceiveMedia(b []byte, arrived time.Time, busy bool) bool
}

// Route is the Owner for one publisher. It passes valid checks to Mux.Publishers. Once
// pion/ice has answered a check with success, it also passes on the DTLS records of that
// check's sender, and gives its media to a MediaReceiver.
type Route struct {
	mux                 *Mux
	observer            Observer
	media               atomic.Pointer[MediaReceiver] // nil after Close: the Mux may keep the Route longer
	lastCheck           atomic.Int64                  // Unix nanoseconds, like the next three
	firstCheck          atomic.Int64
	lastReceived        atomic.Int64
	lastSent            atomic.Int64
	ignoresChecks       atomic.Bool
	SuppressCloseNotify bool   // set it before the first Add
	OnMove              func() // likewise; if not nil, it is called when Pair changes, and must not block
	SkipsBacklog        bool   // likewise; media is dropped if it was in the socket before Mux.Run
	isResumed           bool
	mu                  sync.Mutex // guards the fields below; taken before Mux.mu
	generations         []*Generation
	addrs               []netip.AddrPort // oldest first
	to                  netip.AddrPort   // destination of the last datagram other than STUN
	transport           string           // name of the transport that reaches to
	closed              bool
}

// NewRoute returns the route of a publisher. It passes nothing until Add is called.
func NewRoute(m *Mux, o Observer, media MediaReceiver) *Route {
	r := &Route{mux: m, observer: o}
	r.media.Store(&media)
	return r
}

// Add starts accepting the checks of an ICE session.
func (r *Route) Add(g *Generation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	r.generations = append(r.generations, g)
	r.mux.AddUfrag(g.Local.UFrag, r)
}

// Remove stops accepting the checks of the ICE session with this local ufrag. Its
// addresses stay bound.
func (r *Route) Remove(ufrag string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := r.find(ufrag); i >= 0 {
		r.generations = slices.Delete(r.generations, i, i+1)
		r.mux.RemoveUfrag(ufrag)
	}
}

// find returns the index of the generation with this local ufrag, or -1. The caller
// holds r.mu.
func (r *Route) find(ufrag string) int {
	return slices.IndexFunc(r.generations, func(g *Generation) bool { return g.Local.UFrag == ufrag })
}

// Close removes the route's ufrags and addresses from the Mux.
func (r *Route) Close() {
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		return
	}
	r.closed = true
	r.media.Store(nil)
	for _, g := range r.generations {
		r.mux.RemoveUfrag(g.Local.UFrag)
	}
	addrs := r.addrs
	r.mux.Unbind(r, addrs...)
	r.generations, r.addrs = nil, nil
	r.mu.Unlock()
	r.mux.NotifyEnded(addrs)
}

// IgnoreChecks leaves all further checks without a response. Media is still received.
func (r *Route) IgnoreChecks() { r.ignoresChecks.Store(true) }

// FirstCheck returns when a check was first answered with success, or the zero time.
func (r *Route) FirstCheck() time.Time { return unixTime(r.firstCheck.Load()) }

// LastCheck returns when a check was last answered with success, or the zero time.
func (r *Route) LastCheck() time.Time { return unixTime(r.lastCheck.Load()) }

// LastReceived returns when a datagram last arrived from one of the publisher's
// addresses, or the zero time.
func (r *Route) LastReceived() time.Time { return unixTime(r.lastReceived.Load()) }

// unixTime converts Unix nanoseconds to a time. It maps 0 to the zero time.
func unixTime(nanoseconds int64) time.Time {
	if nanoseconds == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanoseconds)
}

// HandleCheck implements Owner. It verifies the check before passing it on, because
// pion/ice would accept checks with an unknown comprehension-required attribute (RFC
// 8489 section 6.3.1) or a wrong FINGERPRINT. The sender's address is bound when
// pion/ice responds; see Mux.writePublishers.
func (r *Route) HandleCheck(res *Responder, b []byte, from netip.AddrPort) {
	if r.ignoresChecks.Load() {
		return
	}
	m := r.mux
	r.observer.CheckReceived()
	r.mu.Lock()
	var g *Generation
	if i := r.find(string(res.Local)); i >= 0 {
		g = r.generations[i]
	}
	r.mu.Unlock()
	if g == nil { // removed since the lookup in the Mux
		m.Drop(DropUnknownUfrag)
		return
	}
	if p := m.Path(from); p != nil {
		p.generation.Store(g)
	}
	result, reply := res.Verify(g, m.PeerAddr(from))
	if result != CheckAccepted && result != CheckNominated {
		m.Counters.Checks[result].Add(1)
		if result == CheckIntegrity {
			m.Traces.Add(res.Remote, time.Now()) // the sender may be using an old answer
		}
		if len(reply) > 0 {
			// A failed write is like packet loss, and the peer repeats its checks.
			_, _ = m.SendFrom(reply, from, res.Destination)
		}
		return
	}
	r.observer.CheckAccepted(res.request.nominates)
	if r.isResumed {
		r.answer(reply, from, res.Destination, res.request.nominates)
		return
	}
	m.expectResponse(res, from)
	m.mu.Lock()
	if len(m.pending) >= maxPending {
		clear(m.pending) // a flood of forged checks; real peers repeat theirs
	}
	m.pending[from] = r
	m.mu.Unlock()
	if !m.Publishers.Push(b, from) {
		m.Drop(DropQueue)
	}
}

// HandleDatagram implements Owner.
func (r *Route) HandleDatagram(b []byte, from netip.AddrPort) {
	now := time.Now()
	r.lastReceived.Store(now.UnixNano())
	taken := true
	if IsDTLS(b) {
		r.observer.ReceivedDTLS(b)
		taken = r.isResumed || r.mux.Publishers.Push(b, from)
	} else if r.SkipsBacklog && r.mux.reading.isBacklog() {
		taken = false
	} else if media := r.media.Load(); media != nil {
		taken = (*media).ReceiveMedia(b, now, r.mux.reading.isBusy(now))
	}
	if !taken {
		r.mux.Drop(DropQueue)
	}
}

// accept binds an address whose check has succeeded, evicting the oldest one if
// necessary.
func (r *Route) accept(from netip.AddrPort) {
	now := time.Now().UnixNano()
	r.lastCheck.Store(now)
	r.firstCheck.CompareAndSwap(0, now)
	r.lastReceived.Store(now)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	if i := slices.Index(r.addrs, from); i >= 0 {
		r.addrs = slices.Delete(r.addrs, i, i+1)
	} else if len(r.addrs) == MaxAddresses {
		r.mux.Evict(r, r.addrs[0])
		r.addrs = slices.Delete(r.addrs, 0, 1)
	}
	r.addrs = append(r.addrs, from)
	r.mux.Bind(from, r)
}

// KeepAlive sends a Binding indication to the latest address if nothing was sent for
// KeepaliveInterval (RFC 8445 section 11). A paused publisher gets no reports, so its
// NAT binding would otherwise expire.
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

// noteDestination records where pion/ice sends datagrams other than STUN, which is the
// nominated pair.
func (r *Route) noteDestination(to netip.AddrPort) {
	r.mu.Lock()
	hasMoved := r.to != to
	if hasMoved {
		r.to, r.transport = to, r.mux.Transport(to)
	}
	r.mu.Unlock()
	if hasMoved && r.OnMove != nil {
		r.OnMove()
	}
}

// Transport returns the name of the transport that reaches the publisher, or "" before
// anything was sent.
func (r *Route) Transport() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.transport
}

// SendIndication sends a Binding indication as a keepalive.
func (m *Mux) SendIndication(to netip.AddrPort) {
	var transaction [12]byte
	_, _ = rand.Read(transaction[:]) // never fails
	b := appendFingerprint(appendHeader(nil, bindingIndication, transaction[:]))
	// A failed write is like packet loss.
	_, _ = m.Send(b, to)
}

// writePublishers sends a datagram for pion/ice. A success response to a pending check
// binds the destination to the check's route.
func (m *Mux) writePublishers(b []byte, to netip.AddrPort) (int, error) {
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
