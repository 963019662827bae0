package session

import (
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/dtls/v3"

	"github.com/sluicemedia/sluice/egress"
)

// Generation is one ICE session, identified by the credentials of both sides.
type Generation struct {
	Local     Credentials
	Remote    Credentials
	integrity integrityKey // derived from Local.Pwd
}

// NewGeneration returns the generation with these credentials.
func NewGeneration(local, remote Credentials) *Generation {
	return &Generation{Local: local, Remote: remote, integrity: newIntegrityKey(local.Pwd)}
}

// phase is the state of a viewer's DTLS connection.
type phase uint8

const (
	phaseIdle        phase = iota // no handshake yet
	phaseWaiting                  // queued in the handshakeLimiter
	phaseHandshaking              // the handshake is running
	phaseDropping                 // the keys are known and the connection is being dropped
	phaseDropped                  // only the connection's state remains
	phaseClosed
)

// address is a source address that passed a check.
type address struct {
	netip.AddrPort
	used int64 // time of the last check, in Unix nanoseconds
}

// Viewer is the transport of one viewer. It answers ICE checks, runs DTLS for the
// handshake only, and passes the SRTP keys to an egress.Viewer. A connected Viewer has
// no goroutine, timer or dtls.Conn. It is driven by the mux's read loop, by calls to
// Sweep, and by a short-lived goroutine for each DTLS alert.
type viewer struct {
	t            *Table
	s            *Session
	fingerprints []Fingerprint // from the offer
	active       bool          // the gateway is the DTLS client
	created      time.Time
	egress       *egress.Viewer

	firstCheck   atomic.Int64 // time of the first accepted check, in Unix nanoseconds; 0 if none
	diag         diag
	lastReceived atomic.Int64 // time of the last authenticated packet, in Unix nanoseconds
	hasKeys      atomic.Bool  // the viewer has sent authenticated SRTCP

	// resumeMu is held while a resumed connection exists. See resume.
	resumeMu sync.Mutex

	mu            sync.Mutex // guards the fields below; taken before the locks of the mux and of egress
	current, next *Generation
	pair          netip.AddrPort // destination of media
	transportName string         // name of the transport that reaches pair
	addrs         []address
	phase         phase
	sections      []ViewerSection // nil once passed to connected
	connected     func(*egress.Viewer, []ViewerSection)
	hello         []byte      // the ClientHello, buffered in phaseWaiting
	handshake     *handshake  // nil unless the handshake goroutine is running
	flight        []byte      // the gateway's last flight as DTLS server, until hasKeys is set
	repeats       int         // retransmissions of flight
	state         *dtls.State // set when the connection is dropped
	peerClosed    bool        // the viewer sent close_notify
	loss          lossMonitor // used only by Refine
	packets       uint64      // media packets sent as of the last Sweep
	lastSent      int64       // time of the last send that Sweep knows of, in Unix nanoseconds
	alerts        lateAlert
}

// newViewer makes the transport of a viewer who described himself by o, and
// whom the gateway serves with config.
func (t *Table) newViewer(
	s *Session, o *Offer, config AnswerConfig, sections []ViewerSection, active bool,
	connected func(*egress.Viewer, []ViewerSection),
) *viewer {
	streams := egress.ViewerConfig{CNAME: config.CNAME}
	for _, x := range sections {
		streams.Streams = append(streams.Streams, egress.StreamConfig{
			Kind: x.Kind, MID: x.MID, SSRC: x.SSRC, RTXSSRC: x.RTXSSRC, Extensions: x.Extensions,
		})
	}
	local := Credentials{config.UFrag, config.Pwd}
	v := &viewer{
		t: t, s: s, active: active, fingerprints: slices.Clone(o.Fingerprints), created: time.Now(),
		egress: t.plane.NewViewer(streams), sections: sections, connected: connected,
		current: NewGeneration(local, s.remoteCredentials()),
	}
	v.lastReceived.Store(v.created.UnixNano())
	t.mux.AddUfrag(local.UFrag, v)
	return v
}

// Restart starts a new ICE session with the peer's new credentials and returns the
// gateway's. Checks with the old credentials are accepted until the viewer nominates a
// pair with the new ones. Restart returns ErrClosed after Close.
func (v *viewer) restart(f *Fragment) (Credentials, error) {
	g := NewGeneration(newCredentials(), Credentials{f.UFrag, f.Pwd})
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.phase == phaseClosed {
		return Credentials{}, ErrNotFound
	}
	if v.next != nil { // this restart replaces one that has not completed
		v.t.mux.RemoveUfrag(v.next.Local.UFrag)
	}
	v.next = g
	v.t.mux.AddUfrag(g.Local.UFrag, v)
	return g.Local, nil
}

// trickle does nothing: a lite agent learns addresses from checks.
func (v *viewer) trickle(*Fragment) {}

// HandleCheck implements mux.Owner.
func (v *viewer) check(r *Responder, _ []byte, from netip.AddrPort) {
	v.mu.Lock()
	g := v.current
	if v.next != nil && v.next.Local.UFrag == string(r.Local) {
		g = v.next
	}
	closed := v.phase == phaseClosed
	v.mu.Unlock()
	if closed || g.Local.UFrag != string(r.Local) {
		v.t.mux.drop(DropUnknownUfrag)
		return
	}
	v.diag.checks.Add(1)
	verdict, reply := r.Verify(g, v.t.mux.PeerAddr(from))
	v.t.mux.Counters.Checks[verdict].Add(1)
	switch verdict {
	case CheckAccepted, CheckNominated:
		v.diag.CheckAccepted(verdict == CheckNominated)
		v.accept(g, from, r.Destination, verdict == CheckNominated)
	case CheckIntegrity:
		v.t.mux.Traces.Add(r.Remote, time.Now()) // the sender may be using an old answer
	default:
	}
	if len(reply) > 0 {
		// A failed write is like packet loss, and the peer repeats its checks.
		_, _ = v.t.mux.SendFrom(reply, from, r.Destination)
	}
}

// accept records an authenticated check. It requests a keyframe after an ICE restart,
// since the viewer has probably changed networks.
func (v *viewer) accept(g *Generation, from netip.AddrPort, local netip.Addr, nominated bool) {
	now := time.Now().UnixNano()
	v.lastReceived.Store(now)
	v.firstCheck.CompareAndSwap(0, now)
	if v.acceptCheck(g, from, local, now, nominated) {
		v.egress.RequestKeyframe()
	}
}

// acceptCheck binds the check's address, updates the selected pair and starts the
// handshake if it is due. It reports whether the check completed an ICE restart.
func (v *viewer) acceptCheck(g *Generation, from netip.AddrPort, local netip.Addr, now int64, nominated bool) (restarted bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.phase == phaseClosed {
		return false
	}
	v.bind(from, now)
	if v.t.mux.SelectSource(from, checkedPair{local, nominated}) && v.pair == from {
		v.egress.MoveFrom(local, from)
	}
	if nominated && g == v.next {
		v.t.mux.RemoveUfrag(v.current.Local.UFrag)
		v.current, v.next = v.next, nil
		restarted = true
	}
	if nominated || !v.pair.IsValid() {
		v.move(from)
	}
	switch {
	case v.active && v.phase == phaseIdle:
		v.requestHandshake()
	case v.phase == phaseWaiting:
		v.t.lobby.evictStuck()
	}
	return restarted
}

// bind adds an address to the viewer. At the limit it evicts the least recently checked
// address other than the selected pair. The caller holds v.mu.
func (v *viewer) bind(from netip.AddrPort, now int64) {
	v.t.mux.Bind(from, v)
	for i := range v.addrs {
		if v.addrs[i].AddrPort == from {
			v.addrs[i].used = now
			return
		}
	}
	if len(v.addrs) == maxAddresses {
		oldest := -1
		for i, a := range v.addrs {
			if a.AddrPort != v.pair && (oldest < 0 || a.used < v.addrs[oldest].used) {
				oldest = i
			}
		}
		v.t.mux.Evict(v, v.addrs[oldest].AddrPort)
		v.addrs = slices.Delete(v.addrs, oldest, oldest+1)
	}
	v.addrs = append(v.addrs, address{from, now})
}

// move directs media to another address. The caller holds v.mu, which orders moves with
// the start of sending; egress does not call back.
func (v *viewer) move(to netip.AddrPort) {
	if v.pair == to {
		return
	}
	v.pair, v.transportName = to, v.t.mux.Transport(to)
	if p := v.t.mux.Path(to); p != nil {
		v.egress.MoveTo(p.Writer)
		return
	}
	v.egress.MoveFrom(v.t.mux.Source(to), to)
}

// write sends a DTLS datagram to the viewer's current address.
func (v *viewer) write(b []byte, _ netip.AddrPort) (int, error) {
	v.mu.Lock()
	to := v.pair
	if !v.active && v.phase == phaseHandshaking && b[0] == recordChangeCipher { // Finished follows in the same datagram
		v.flight = slices.Clone(b)
	}
	v.mu.Unlock()
	v.diag.SentDTLS(b)
	return v.t.mux.Send(b, to)
}

// HandleDatagram implements mux.Owner. It accepts DTLS and SRTCP.
func (v *viewer) datagram(b []byte, _ netip.AddrPort) {
	switch {
	case IsDTLS(b):
		v.handleDTLS(b)
	case !IsRTCP(b):
		v.t.mux.drop(DropMedia)
	case v.egress.HandleRTCP(b) != nil:
		v.t.mux.drop(DropRTCP)
	default:
		v.lastReceived.Store(time.Now().UnixNano())
		if v.hasKeys.CompareAndSwap(false, true) {
			v.mu.Lock()
			v.flight = nil
			v.mu.Unlock()
		}
	}
}

// Sweep ends the session if it has not connected in time or has lost consent. It also
// retries a late alert and sends keepalives. The owner calls it about once a second.
func (v *viewer) sweep(now time.Time) {
	v.mu.Lock()
	p := v.phase
	v.mu.Unlock()
	switch p {
	case phaseIdle, phaseWaiting, phaseHandshaking:
		first := v.firstCheck.Load()
		switch {
		case first == 0 && now.Sub(v.created) > v.t.cfg.ConnectTimeout:
			v.s.end(v.s.noICECause(&v.diag, now))
		case first != 0 && (now.Sub(unixTime(first)) > v.t.handshakeLimit || now.Sub(v.created) > v.t.cfg.ConnectTimeout):
			v.s.end(v.diag.timeoutCause())
		}
	case phaseDropping, phaseDropped:
		if now.Sub(unixTime(v.lastReceived.Load())) > v.t.cfg.ConsentTimeout {
			v.s.end(CauseConsentLost)
			return
		}
		v.retryAlert(now)
		v.keepAlive(now)
	case phaseClosed:
	}
}

// keepAlive sends a Binding indication if neither media nor a check response was sent
// for mux.KeepaliveInterval (RFC 8445 section 11), as happens while there is no
// publisher.
func (v *viewer) keepAlive(now time.Time) {
	packets := v.egress.Stats().Packets
	v.mu.Lock()
	to := v.pair
	for _, a := range v.addrs {
		if a.AddrPort == to {
			v.lastSent = max(v.lastSent, a.used) // the response to its last check
		}
	}
	due := packets == v.packets && to.IsValid() && now.Sub(unixTime(v.lastSent)) >= KeepaliveInterval
	if due || packets != v.packets {
		v.packets, v.lastSent = packets, now.UnixNano()
	}
	v.mu.Unlock()
	if due {
		v.t.mux.SendIndication(to)
	}
}

// Diagnose returns the current problem with the connection, or "" if there is none.
func (v *viewer) diagnose(now time.Time) Cause {
	v.mu.Lock()
	p, pair := v.phase, v.pair
	v.mu.Unlock()
	switch {
	case p <= phaseHandshaking:
		return v.s.waitingCause(&v.diag, now, v.created, unixTime(v.firstCheck.Load()))
	case v.t.mux.stalled(pair, now):
		return CauseTCPStalled
	case v.diag.pathLost(now, unixTime(v.lastReceived.Load())):
		return CausePathLost
	}
	return ""
}

// Refine returns the cause to report, given the media problem c. If c is "" or
// CauseProfile, packet loss seen in the viewer's reports and NACKs takes its place.
// Refine must not be called concurrently.
func (v *viewer) refine(c Cause, now time.Time) Cause {
	if problem := v.loss.sample(now, v.egress.Stats()); c == "" || c == CauseProfile && problem != "" {
		return problem
	}
	return c
}

// Close stops sending, sends close_notify and removes the viewer from the mux. It must
// be called once.
func (v *viewer) close() {
	v.mu.Lock()
	was := v.phase
	v.phase = phaseClosed
	j := v.handshake
	v.t.mux.RemoveUfrag(v.current.Local.UFrag)
	if v.next != nil {
		v.t.mux.RemoveUfrag(v.next.Local.UFrag)
	}
	addrs := make([]netip.AddrPort, len(v.addrs))
	for i, a := range v.addrs {
		addrs[i] = a.AddrPort
	}
	v.addrs = nil
	v.mu.Unlock()
	v.t.mux.Unbind(v, addrs...)
	v.egress.Stop()
	switch {
	case was == phaseWaiting:
		v.t.lobby.dequeue(v)
	case j != nil: // the handshake goroutine owns the connection
		j.cancel()
		<-j.done
	case was == phaseDropped:
		v.sendCloseNotify()
	}
	v.t.mux.NotifyEnded(addrs)
}

// fill implements transport.
func (v *viewer) fill(i *Info) {
	st := v.egress.Stats()
	i.Viewer, i.RTT = &st, st.RTT
	v.mu.Lock()
	defer v.mu.Unlock()
	i.Transport = v.transportName
}
