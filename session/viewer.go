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

// Generation is one ICE session of a viewer: both sides' credentials.
type Generation struct {
	Local     Credentials
	Remote    Credentials
	integrity integrityKey // of local.pwd
}

func NewGeneration(local, remote Credentials) *Generation {
	return &Generation{Local: local, Remote: remote, integrity: newIntegrityKey(local.Pwd)}
}

// phase is how far a viewer's DTLS is.
type phase uint8

const (
	phaseIdle        phase = iota // no handshake yet
	phaseWaiting                  // for its turn in the lobby
	phaseHandshaking              // the handshake runs
	phaseDropping                 // keys are known, the connection is being dropped
	phaseDropped                  // only its state is left
	phaseClosed
)

// address is a source address that passed a check.
type address struct {
	netip.AddrPort
	used int64 // unix nanoseconds of the last check
}

// viewer is the transport of a viewer: an ICE-lite responder, DTLS for as long
// as it joins, and an egress.Viewer with the keys. A connected viewer has no
// goroutine, no timer and no dtls.Conn: the mux's read loop, the Table's
// sweeper and, for the odd DTLS alert, a short-lived goroutine serve it.
type viewer struct {
	t            *Table
	s            *Session
	fingerprints []Fingerprint // of the offer
	active       bool          // we are the DTLS client
	created      time.Time
	egress       *egress.Viewer

	firstCheck   atomic.Int64 // unix nanoseconds of the first accepted check, 0: none
	diag         diag
	lastReceived atomic.Int64 // unix nanoseconds of the last sign of life with a key behind it
	hasKeys      atomic.Bool  // authenticated SRTCP came: the viewer holds the keys

	// resumeMu is held while a connection is revived from state; see revive.
	resumeMu sync.Mutex

	mu            sync.Mutex // guards what follows; taken before the mux's and egress's locks
	current, next *Generation
	pair          netip.AddrPort // where media goes
	transportName string         // what pair is reached by
	addrs         []address
	phase         phase
	sections      []ViewerSection // until Connected got them
	connected     func(*egress.Viewer, []ViewerSection)
	hello         []byte      // while waiting: the ClientHello
	handshake     *handshake  // while a goroutine of it runs
	flight        []byte      // our last, as DTLS server, until the viewer has proven to have got it
	repeats       int         // of flight
	state         *dtls.State // once dropped
	peerClosed    bool        // the viewer said close_notify
	loss          lossMonitor // the sweeper's alone
	packets       uint64      // media sent when the sweeper looked last
	lastSent      int64       // unix nanoseconds of when anything was sent last, as far as the sweeper knows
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

// restart accepts checks with new credentials beside the present ones, until
// the viewer nominates a pair with the new.
func (v *viewer) restart(f *Fragment) (Credentials, error) {
	g := NewGeneration(newCredentials(), Credentials{f.UFrag, f.Pwd})
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.phase == phaseClosed {
		return Credentials{}, ErrNotFound
	}
	if v.next != nil { // a second restart before the first took hold: the last one wins
		v.t.mux.RemoveUfrag(v.next.Local.UFrag)
	}
	v.next = g
	v.t.mux.AddUfrag(g.Local.UFrag, v)
	return g.Local, nil
}

// trickle does nothing: a lite agent learns addresses from checks.
func (v *viewer) trickle(*Fragment) {}

// check answers a connectivity check. Mux read loop only.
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
		v.t.mux.Traces.Add(r.Remote, time.Now()) // of who has an older answer
	default:
	}
	if len(reply) > 0 {
		// What cannot be sent is as lost as on the network: checks are repeated.
		_, _ = v.t.mux.SendFrom(reply, from, r.Destination)
	}
}

// accept takes note of an authenticated check.
func (v *viewer) accept(g *Generation, from netip.AddrPort, local netip.Addr, nominated bool) {
	now := time.Now().UnixNano()
	v.lastReceived.Store(now)
	v.firstCheck.CompareAndSwap(0, now)
	if v.acceptCheck(g, from, local, now, nominated) {
		v.egress.RequestKeyframe()
	}
}

// acceptCheck is accept under v.mu. It tells whether an ICE restart has just been
// completed: a viewer does that on another network.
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

// bind makes from an address of the viewer. The longest unused one makes room,
// never the one that media goes to. v.mu is held.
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

// move sends media to another address. v.mu is held, so that moves and the
// start of sending stay in order; egress does not call back.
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

// write sends to the viewer's present address, for DTLS.
func (v *viewer) write(b []byte, _ netip.AddrPort) (int, error) {
	v.mu.Lock()
	to := v.pair
	if !v.active && v.phase == phaseHandshaking && b[0] == recordChangeCipher { // with Finished behind it
		v.flight = slices.Clone(b)
	}
	v.mu.Unlock()
	v.diag.SentDTLS(b)
	return v.t.mux.Send(b, to)
}

// datagram takes DTLS and SRTCP. Mux read loop only.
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

// sweep ends a session that does not get on, and looks after late alerts.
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

// keepAlive sends a Binding indication when neither media nor the answer to a
// check was sent for a while (RFC 8445 section 11), as before the publisher comes.
func (v *viewer) keepAlive(now time.Time) {
	packets := v.egress.Stats().Packets
	v.mu.Lock()
	to := v.pair
	for _, a := range v.addrs {
		if a.AddrPort == to {
			v.lastSent = max(v.lastSent, a.used) // its check was answered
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

// diagnose implements transport.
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

// refine implements transport: where nothing else is wrong, the viewer's reports
// and requests tell whether what is sent arrives.
func (v *viewer) refine(c Cause, now time.Time) Cause {
	if problem := v.loss.sample(now, v.egress.Stats()); c == "" || c == CauseProfile && problem != "" {
		return problem
	}
	return c
}

// close stops sending, says close_notify and forgets the viewer.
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
	case j != nil: // its goroutine owns the connection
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
