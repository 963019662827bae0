package transport

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/dtls/v3"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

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
// Sweep, and by a short-lived goroutine for each DTLS alert. Only a viewer with data
// channels keeps a connection; see viewerData.
type Viewer struct {
	group        *ViewerGroup
	session      Session
	peer         Peer
	fingerprints []negotiate.Fingerprint // from the offer
	active       bool                    // the gateway is the DTLS client
	created      time.Time
	egress       *egress.Viewer
	data         *viewerData // nil without data channels

	firstCheck   atomic.Int64 // time of the first accepted check, in Unix nanoseconds; 0 if none
	diag         diagnostics
	lastReceived atomic.Int64 // time of the last authenticated packet, in Unix nanoseconds
	hasKeys      atomic.Bool  // the viewer has sent authenticated SRTCP

	// resumeMu is held while a resumed connection exists. See resume.
	resumeMu sync.Mutex

	mu            sync.Mutex // guards the fields below; taken before the locks of the mux and of egress
	current, next *mux.Generation
	pair          netip.AddrPort // destination of media
	transportName string         // name of the transport that reaches pair
	addrs         []address
	phase         phase
	sections      []negotiate.ViewerSection // nil once passed to connected
	connected     func(*egress.Viewer, []negotiate.ViewerSection)
	hello         []byte      // the ClientHello, buffered in phaseWaiting
	handshake     *handshake  // nil unless the handshake goroutine is running
	flight        []byte      // the gateway's last flight as DTLS server, until hasKeys is set
	repeats       int         // retransmissions of flight
	state         *dtls.State // set when the connection is dropped
	peerClosed    bool        // the viewer sent close_notify
	dismissed     bool        // see Dismiss
	refusal       *refusal    // set once a check has ended a dismissed viewer
	loss          lossMonitor // used only by Refine
	packets       uint64      // media packets sent as of the last Sweep
	lastSent      int64       // time of the last send that Sweep knows of, in Unix nanoseconds
	alerts        lateAlert
}

// Restart starts a new ICE session with the peer's new credentials and returns the
// gateway's. Checks with the old credentials are accepted until the viewer nominates a
// pair with the new ones. Restart returns ErrClosed after Close.
func (v *Viewer) Restart(remote negotiate.Credentials) (negotiate.Credentials, error) {
	g := mux.NewGeneration(v.group.mux.NewCredentials(), mux.Credentials(remote))
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.phase == phaseClosed {
		return negotiate.Credentials{}, ErrClosed
	}
	if v.next != nil { // this restart replaces one that has not completed
		v.group.mux.RemoveUfrag(v.next.Local.UFrag)
	}
	v.next = g
	v.group.mux.AddUfrag(g.Local.UFrag, v)
	return negotiate.Credentials(g.Local), nil
}

// HandleCheck implements mux.Owner.
func (v *Viewer) HandleCheck(r *mux.Responder, _ []byte, from netip.AddrPort) {
	v.mu.Lock()
	g := v.current
	if v.next != nil && v.next.Local.UFrag == string(r.Local) {
		g = v.next
	}
	closed := v.phase == phaseClosed
	v.mu.Unlock()
	if closed || g.Local.UFrag != string(r.Local) {
		v.group.mux.Drop(mux.DropUnknownUfrag)
		return
	}
	v.diag.CheckReceived()
	result, reply := r.Verify(g, v.group.mux.PeerAddr(from))
	v.group.mux.Counters.Checks[result].Add(1)
	switch result {
	case mux.CheckAccepted, mux.CheckNominated:
		if v.refuseCheck(r, g, from) {
			v.session.End(diagnosis.CauseConsentLost)
			return
		}
		v.diag.CheckAccepted(result == mux.CheckNominated)
		v.accept(g, from, r.Destination, result == mux.CheckNominated)
	case mux.CheckIntegrity:
		v.group.mux.Traces.Add(r.Remote, time.Now()) // the sender may be using an old answer
	default:
	}
	if len(reply) > 0 {
		// A failed write is like packet loss, and the peer repeats its checks.
		_, _ = v.group.mux.SendFrom(reply, from, r.Destination)
	}
}

// accept records an authenticated check. It requests a keyframe after an ICE restart,
// since the viewer has probably changed networks.
func (v *Viewer) accept(g *mux.Generation, from netip.AddrPort, local netip.Addr, nominated bool) {
	now := time.Now().UnixNano()
	v.lastReceived.Store(now)
	v.firstCheck.CompareAndSwap(0, now)
	if v.acceptCheck(g, from, local, now, nominated) {
		v.egress.RequestKeyframe()
	}
}

// acceptCheck binds the check's address, updates the selected pair and starts the
// handshake if it is due. It reports whether the check completed an ICE restart.
func (v *Viewer) acceptCheck(g *mux.Generation, from netip.AddrPort, local netip.Addr, now int64, nominated bool) (restarted bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.phase == phaseClosed {
		return false
	}
	v.bind(from, now)
	if v.group.mux.SelectSource(from, local, nominated) && v.pair == from {
		v.egress.MoveFrom(local, from)
	}
	if nominated && g == v.next {
		v.group.mux.RemoveUfrag(v.current.Local.UFrag)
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
		v.group.limiter.evictStuck()
	}
	return restarted
}

// bind adds an address to the viewer. At the limit it evicts the least recently checked
// address other than the selected pair. The caller holds v.mu.
func (v *Viewer) bind(from netip.AddrPort, now int64) {
	v.group.mux.Bind(from, v)
	for i := range v.addrs {
		if v.addrs[i].AddrPort == from {
			v.addrs[i].used = now
			return
		}
	}
	if len(v.addrs) == mux.MaxAddresses {
		oldest := -1
		for i, a := range v.addrs {
			if a.AddrPort != v.pair && (oldest < 0 || a.used < v.addrs[oldest].used) {
				oldest = i
			}
		}
		v.group.mux.Evict(v, v.addrs[oldest].AddrPort)
		v.addrs = slices.Delete(v.addrs, oldest, oldest+1)
	}
	v.addrs = append(v.addrs, address{from, now})
}

// move directs media to another address. The caller holds v.mu, which orders moves with
// the start of sending; egress does not call back.
func (v *Viewer) move(to netip.AddrPort) {
	if v.pair == to {
		return
	}
	v.pair, v.transportName = to, v.group.mux.Transport(to)
	if p := v.group.mux.Path(to); p != nil {
		v.egress.MoveTo(p.Writer)
		return
	}
	v.egress.MoveFrom(v.group.mux.Source(to), to)
}

// write sends a DTLS datagram to the viewer's current address.
func (v *Viewer) write(b []byte, _ netip.AddrPort) (int, error) {
	v.mu.Lock()
	to := v.pair
	if !v.active && v.phase == phaseHandshaking && b[0] == recordChangeCipher { // Finished follows in the same datagram
		v.flight = slices.Clone(b)
	}
	v.mu.Unlock()
	v.diag.SentDTLS(b)
	return v.group.mux.Send(b, to)
}

// HandleDatagram implements mux.Owner. It accepts DTLS and SRTCP.
func (v *Viewer) HandleDatagram(b []byte, _ netip.AddrPort) {
	switch {
	case mux.IsDTLS(b):
		v.handleDTLS(b)
	case !mux.IsRTCP(b):
		v.group.mux.Drop(mux.DropMedia)
	case v.egress.HandleRTCP(b) != nil:
		v.group.mux.Drop(mux.DropRTCP)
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
func (v *Viewer) Sweep(now time.Time) {
	v.mu.Lock()
	p := v.phase
	v.mu.Unlock()
	switch p {
	case phaseIdle, phaseWaiting, phaseHandshaking:
		first := v.firstCheck.Load()
		switch {
		case first == 0 && now.Sub(v.created) > v.group.cfg.ConnectTimeout:
			v.session.End(v.attempt().noICECause(&v.diag, now))
		case first != 0 && (now.Sub(unixTime(first)) > v.group.HandshakeTimeout || now.Sub(v.created) > v.group.cfg.ConnectTimeout):
			v.session.End(v.diag.timeoutCause())
		}
	case phaseDropping, phaseDropped:
		if now.Sub(unixTime(v.lastReceived.Load())) > v.group.cfg.ConsentTimeout {
			v.session.End(diagnosis.CauseConsentLost)
			return
		}
		v.mu.Lock()
		if v.phase == phaseDropped {
			v.processAlert(now)
		}
		v.mu.Unlock()
		v.KeepAlive(now)
	case phaseClosed:
	}
}

// KeepAlive sends a Binding indication if neither media nor a check response was sent
// for mux.KeepaliveInterval (RFC 8445 section 11), as happens while there is no
// publisher.
func (v *Viewer) KeepAlive(now time.Time) {
	packets := v.egress.Stats().Packets
	v.mu.Lock()
	to := v.pair
	for _, a := range v.addrs {
		if a.AddrPort == to {
			v.lastSent = max(v.lastSent, a.used) // the response to its last check
		}
	}
	due := packets == v.packets && to.IsValid() && now.Sub(unixTime(v.lastSent)) >= mux.KeepaliveInterval
	if due || packets != v.packets {
		v.packets, v.lastSent = packets, now.UnixNano()
	}
	v.mu.Unlock()
	if due {
		v.group.mux.SendIndication(to)
	}
}

// Diagnose returns the current problem with the connection, or "" if there is none.
func (v *Viewer) Diagnose(now time.Time) diagnosis.Cause {
	v.mu.Lock()
	p, pair := v.phase, v.pair
	v.mu.Unlock()
	switch {
	case p <= phaseHandshaking:
		return v.attempt().waitingCause(&v.diag, now, v.created, unixTime(v.firstCheck.Load()))
	case v.group.mux.Stalled(pair, now):
		return diagnosis.CauseTCPStalled
	case v.diag.pathLost(now, unixTime(v.lastReceived.Load())):
		return diagnosis.CausePathLost
	}
	return ""
}

// Refine returns the cause to report, given the media problem c. If c is "" or was
// inferred from keyframe requests, packet loss seen in the viewer's reports and NACKs takes its place.
// Refine must not be called concurrently.
func (v *Viewer) Refine(c diagnosis.Cause, now time.Time) diagnosis.Cause {
	isInferred := c == diagnosis.CauseProfile || c == diagnosis.CauseDecodeFailed
	if problem := v.loss.sample(now, v.egress.Stats()); c == "" || isInferred && problem != "" {
		return problem
	}
	return c
}

// Close stops sending, sends close_notify and removes the viewer from the mux. It must
// be called once.
func (v *Viewer) Close() {
	v.mu.Lock()
	was := v.phase
	v.phase = phaseClosed
	hs := v.handshake
	v.group.mux.RemoveUfrag(v.current.Local.UFrag)
	if v.next != nil {
		v.group.mux.RemoveUfrag(v.next.Local.UFrag)
	}
	addrs := make([]netip.AddrPort, len(v.addrs))
	for i, a := range v.addrs {
		addrs[i] = a.AddrPort
	}
	v.addrs = nil
	refusal := v.refusal
	v.mu.Unlock()
	v.group.mux.Unbind(v, addrs...)
	v.egress.Stop()
	v.stopData()
	switch {
	case was == phaseWaiting:
		v.group.limiter.dequeue(v)
	case hs != nil: // the handshake goroutine owns the connection
		hs.cancel()
		<-hs.done
	case was == phaseDropped:
		v.sendCloseNotify()
	}
	if refusal != nil {
		_, _ = v.group.mux.SendFrom(refusal.response, refusal.to, refusal.local) // the peer repeats its check
	}
	v.group.mux.NotifyEnded(addrs)
}

// Info returns the viewer's current transport and statistics.
func (v *Viewer) Info() Info {
	st := v.egress.Stats()
	v.mu.Lock()
	defer v.mu.Unlock()
	return Info{Transport: v.transportName, Viewer: &st}
}

// Usage returns the viewer's current transport and the bytes sent to it.
func (v *Viewer) Usage() Usage {
	sent := v.egress.Stats().Bytes
	v.mu.Lock()
	defer v.mu.Unlock()
	return Usage{Transport: v.transportName, Bytes: sent}
}

// attempt describes the viewer's latest ICE session.
func (v *Viewer) attempt() attempt {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.group.cfg.attempt(v.peer, cmp.Or(v.next, v.current).Remote.UFrag)
}
