package session

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/egress"
)

const (
	reportInterval = time.Second            // receiver reports
	twccInterval   = 100 * time.Millisecond // transport-wide feedback
	// restartWait limits how long Close waits for an ICE restart in progress. Pion
	// cannot send anything, even close_notify, until a pair is nominated.
	restartWait = 400 * time.Millisecond
)

// ingestConfig is what the Table gives to its publishers' side.
type ingestConfig struct {
	// side is the publishers' part of the media socket, made for
	// ice.NewUDPMuxDefault. Only datagrams of ufrags registered with mux, and of
	// addresses that the ice package has answered with success, arrive there.
	side        publisherConn
	mux         *mux             // routes register their ufrags
	certificate tls.Certificate  // shared with viewers
	fingerprint string           // of certificate, sha-256, colon form
	candidates  []netip.AddrPort // for AnswerConfig
	tcp         bool             // likewise
	log         *slog.Logger
	// Times; zero means the default. See Config.
	connectTimeout, consentTimeout time.Duration
}

// ingest makes the transports of publishers.
type ingest struct {
	ingestConfig
	logs     pionLogs
	udp      *peerMux
	peerCert webrtc.Certificate
}

// newIngest prepares what all publishers share: the ice package's UDP mux and
// the certificate.
func newIngest(cfg ingestConfig) (*ingest, error) {
	if cfg.connectTimeout == 0 {
		cfg.connectTimeout = 40 * time.Second
	}
	if cfg.consentTimeout == 0 {
		cfg.consentTimeout = 30 * time.Second
	}
	i := &ingest{ingestConfig: cfg, logs: pionLogs{cfg.log}}
	var err error
	if i.peerCert, err = peerCertificate(cfg.certificate); err != nil {
		return nil, err
	}
	i.udp, err = newPeerMux(cfg.side, i.logs)
	return i, err
}

// open answers a publisher's offer. The transport calls s.notify around each
// function of setup but Closed, s.live once DTLS is up, and s.end when it is
// over by itself. Errors are *OfferError or internal ones.
func (i *ingest) open(s *Session, o *Offer, setup PublisherSetup) (tr transport, answer []byte, err error) {
	plan, err := o.PlanIngest()
	if err != nil {
		return nil, nil, err
	}
	p := &publisher{
		ingest: i, s: s, setup: setup,
		fingerprints: o.Fingerprints,
		remote:       Credentials{o.UFrag, o.Pwd},
		ssrc:         randomSSRC(),
		route:        i.mux.newRoute(), // pion may report states before the answer exists
		done:         make(chan struct{}),
		nominated:    make(chan struct{}, 1),
	}
	p.route.SuppressCloseNotify = o.HangsOnCloseNotify
	if err := p.offer.UnmarshalString(plan.Offer); err != nil {
		return nil, nil, fmt.Errorf("session: read own offer: %w", err)
	}
	announceSSRCs(&p.offer)
	p.in = newInbound(p, sectionsOf(o, plan))
	if p.pc, err = i.newPeer(plan, p.in); err != nil {
		return nil, nil, err
	}
	p.pc.OnConnectionStateChange(p.handleState)
	p.pc.OnICEConnectionStateChange(func(webrtc.ICEConnectionState) {
		select {
		case p.nominated <- struct{}{}:
		default:
		}
	})
	answer, err = p.answer(o, plan)
	if err != nil {
		// The session is not registered yet, so it must not be notified.
		p.pc.OnConnectionStateChange(func(webrtc.PeerConnectionState) {})
		_ = p.pc.GracefulClose() // nothing was sent yet
		return nil, nil, err
	}
	p.wg.Go(p.run)
	return p, answer, nil
}

// close ends what newIngest started; all transports were closed before.
func (i *ingest) close() error {
	if err := i.udp.Close(); err != nil {
		return fmt.Errorf("session: close the publishers' mux: %w", err)
	}
	return nil
}

// sectionsOf returns the inbound sections for an offer and its plan.
func sectionsOf(o *Offer, plan *IngestPlan) []*inboundSection {
	sections := make([]*inboundSection, len(plan.Codecs))
	for i, c := range plan.Codecs {
		src := o.Sections[i].source
		sections[i] = &inboundSection{
			kind:       MediaKind(c.RTPCodecCapability),
			codec:      c,
			extensions: make(map[uint8]egress.ExtensionKind),
			layers:     []*inboundLayer{{ssrc: parseSSRC(src.ssrc), rtxSSRC: parseSSRC(src.rtx)}},
		}
		if offered := o.Sections[i].layers; len(offered) > 0 {
			// SSRCs announced together with rids are ignored; the rid identifies the
			// layer (RFC 8853 section 5.5).
			sections[i].layers = nil
			for _, l := range offered {
				sections[i].layers = append(sections[i].layers, &inboundLayer{rid: strings.Clone(l.rid)})
			}
		}
	}
	return sections
}

// parseSSRC parses a decimal SSRC. It returns 0 if s is invalid.
func parseSSRC(s string) uint32 {
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil {
		return 0
	}
	return uint32(n)
}

func randomSSRC() uint32 {
	var b [4]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint32(b[:]) | 1
}

// Publisher is the transport of one publisher. It uses a PeerConnection for ICE, DTLS
// and SRTP, but replaces pion's tracks with inbound. One goroutine, run, sends RTCP
// feedback.
type publisher struct {
	*ingest
	s            *Session
	setup        PublisherSetup
	pc           *webrtc.PeerConnection
	in           *inbound
	route        *Route
	fingerprints []Fingerprint
	ssrc         uint32 // sender SSRC of the gateway's RTCP
	connected    sync.Once
	done         chan struct{} // closed by Close
	nominated    chan struct{} // signals ICE state changes to awaitRestart; capacity 1
	wg           sync.WaitGroup

	mu        sync.Mutex // guards the fields below; held for a whole restart
	offer     sdp.SessionDescription
	remote    Credentials
	own       Credentials
	up        bool
	restarted time.Time // time of the last ICE restart; zero if none
}

// answer negotiates with pion and returns the answer for the publisher.
func (p *publisher) answer(o *Offer, plan *IngestPlan) ([]byte, error) {
	text, err := p.offer.Marshal()
	if err != nil {
		return nil, fmt.Errorf("session: write own offer: %w", err)
	}
	pionAnswer, err := answerOffer(p.pc, string(text))
	if err != nil {
		return nil, err
	}
	own, extensions, err := ParseIngestAnswer(pionAnswer)
	if err != nil {
		return nil, err
	}
	p.in.setExtensions(extensions, plan.TWCC)
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails
	answer, err := o.FinishIngest(pionAnswer, AnswerConfig{
		SessionID:   binary.BigEndian.Uint64(id[:]) >> 1, // must fit a signed integer (RFC 3264)
		UFrag:       own.UFrag,
		Pwd:         own.Pwd,
		Fingerprint: p.fingerprint,
		Candidates:  p.candidates,
		TCP:         p.tcp,
	})
	if err != nil {
		return nil, err
	}
	p.own = own
	p.route.Add(NewGeneration(own, p.remote))
	return answer, nil
}

// handleState handles a state change of the PeerConnection. Pion calls it on a new
// goroutine each time.
func (p *publisher) handleState(handleState webrtc.PeerConnectionState) {
	switch handleState {
	case webrtc.PeerConnectionStateConnected:
		p.markConnected()
	case webrtc.PeerConnectionStateFailed:
		// The ICE timeouts are disabled, so DTLS must have failed.
		p.s.end(p.refineEndCause(p.route.observer.failureCause()))
	case webrtc.PeerConnectionStateClosed:
		// This has no effect if the session has already ended. Pion may skip the failed
		// state.
		p.s.end(p.refineEndCause(p.closeCause()))
	default:
	}
}

// closeCause returns why the PeerConnection was closed: a failed handshake if an alert
// was seen before it connected, and otherwise the peer's close_notify.
func (p *publisher) closeCause() Cause {
	p.mu.Lock()
	up := p.up
	p.mu.Unlock()
	if e := &p.route.observer; !up && (e.alertIn.Load() != 0 || e.alertOut.Load() != 0) {
		return e.failureCause()
	}
	return CausePeerClosed
}

// refineEndCause returns CauseFingerprint if the peer's certificate does not match the
// offer, and c otherwise.
func (p *publisher) refineEndCause(c Cause) Cause {
	cert := p.pc.SCTP().Transport().GetRemoteCertificate()
	if len(cert) > 0 && !matchesFingerprint(p.fingerprints, cert) {
		return CauseFingerprint
	}
	return c
}

// markConnected reports, once, that the DTLS handshake has completed. Both pion's state
// change and the first packet call it, because the session must be connected before a
// track is announced.
func (p *publisher) markConnected() {
	p.connected.Do(func() {
		p.mu.Lock()
		p.up = true
		p.mu.Unlock()
		p.s.markLive("") // pion does not expose the SRTP profile
		var err error
		if p.s.notify(func() { err = p.setup.Connected() }) && err != nil {
			p.log.Info("publisher refused after connecting", "err", err)
			p.s.end(CauseReplaced)
		}
	})
}

// track announces a stream. It reports false if the session has ended.
func (p *publisher) track(t *IncomingTrack) bool {
	p.markConnected()
	return p.s.notify(func() { p.setup.Track(t) })
}

// tooManySSRCs ends a session that exceeds maxSSRCs. It is called for every further
// SSRC, so it does not log.
func (p *publisher) tooManySSRCs() { p.s.end(CauseTooMany) }

// run sends feedback until Close is called.
func (p *publisher) run() {
	tick := time.NewTicker(twccInterval)
	defer tick.Stop()
	reported := time.Now()
	for {
		select {
		case <-p.done:
			return
		case now := <-tick.C:
			if packets := p.in.twccFeedback(); len(packets) > 0 {
				_ = p.feedback(packets) // fails only before the handshake and during an ICE restart
			}
			if now.Sub(reported) < reportInterval {
				continue
			}
			reported = now
			if packets := p.in.report(p.ssrc, now); packets != nil {
				_ = p.feedback(packets) // as above
			}
		}
	}
}

// feedback sends packets in one datagram.
func (p *publisher) feedback(packets []rtcp.Packet) error {
	if err := p.pc.WriteRTCP(packets); err != nil {
		return fmt.Errorf("session: send feedback: %w", err)
	}
	return nil
}

// Restart starts a new ICE session with the peer's new credentials and returns the
// gateway's. Pion discards the old session's addresses; DTLS and SRTP continue. On
// error, the old ICE session continues.
func (p *publisher) restart(f *Fragment) (Credentials, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := Credentials{f.UFrag, f.Pwd}
	SetCredentials(&p.offer, next)
	text, err := p.offer.Marshal()
	if err != nil {
		return Credentials{}, fmt.Errorf("session: write own offer: %w", err)
	}
	answer, err := answerOffer(p.pc, string(text))
	if err != nil {
		return Credentials{}, err
	}
	own, _, err := ParseIngestAnswer(answer)
	if err != nil {
		return Credentials{}, err
	}
	p.route.Add(NewGeneration(own, next))
	p.route.Remove(p.own.UFrag)
	p.remote, p.own, p.restarted = next, own, time.Now()
	return own, nil
}

// trickle implements transport: a lite agent has no use for candidates, it
// learns the addresses from the checks that come.
func (p *publisher) trickle(*Fragment) {}

// Sweep ends the session if it has not connected in time or has lost consent, and
// otherwise sends a keepalive if one is due. The owner calls it about once a second.
func (p *publisher) sweep(now time.Time) {
	p.mu.Lock()
	up, restarted := p.up, p.restarted
	p.mu.Unlock()
	checked := p.route.LastCheck()
	switch {
	case !up && now.Sub(p.s.created()) > p.connectTimeout:
		if checked.IsZero() {
			p.s.end(p.s.noICECause(&p.route.observer, now))
		} else {
			p.s.end(p.route.observer.timeoutCause())
		}
	case !up:
	case now.Sub(p.route.LastReceived()) > p.consentTimeout,
		// No check has arrived for the new ICE session. Pion ignores traffic that still
		// arrives on the old one.
		restarted.After(checked) && now.Sub(restarted) > p.consentTimeout:
		p.s.end(CauseConsentLost)
	default:
		p.route.KeepAlive(now)
	}
}

// Diagnose returns the current problem with the connection, or "" if there is none.
func (p *publisher) diagnose(now time.Time) Cause {
	p.mu.Lock()
	up, restarted := p.up, p.restarted
	p.mu.Unlock()
	lastReceived := p.route.LastReceived()
	switch {
	case !up:
		return p.s.waitingCause(&p.route.observer, now, p.s.created(), unixTime(p.route.firstCheck.Load()))
	case now.Sub(lastReceived) >= noticeAfter && p.in.sentFromUnknownAddr(p.mux.Traces, now):
		return CauseAddressChanged
	case p.route.observer.pathLost(now, lastReceived):
		return CausePathLost
	case restarted.After(p.route.LastCheck()) && now.Sub(restarted) >= noticeAfter:
		return CauseICERefused // traffic on the old ICE session is ignored; see Sweep
	}
	return ""
}

// Refine returns a more specific cause for the media problem c. Media may appear to be
// missing because its packets match no track.
func (p *publisher) refine(c Cause, now time.Time) Cause {
	if (c == CauseNoRTP || c == CauseNoVideo || c == CauseSilent) && now.Sub(p.in.lastUnmatchedAt()) < unmatchedRetention {
		return CauseUnknownPackets
	}
	return c
}

// Close sends close_notify and releases all resources. It must be called once, and may
// block for a few hundred milliseconds.
func (p *publisher) close() {
	close(p.done)
	p.wg.Wait()
	p.awaitRestart()
	if err := p.pc.GracefulClose(); err != nil { // sends close_notify unless the route suppresses it
		p.log.Debug("cannot close peer connection", "err", err)
	}
	p.in.close()
	p.route.close()
}

// awaitRestart waits up to restartWait for an ICE restart to complete.
func (p *publisher) awaitRestart() {
	p.mu.Lock()
	restarted := !p.restarted.IsZero()
	p.mu.Unlock()
	limit := time.NewTimer(restartWait)
	defer limit.Stop()
	for restarted && p.pc.ICEConnectionState() == webrtc.ICEConnectionStateChecking {
		select {
		case <-p.nominated:
		case <-limit.C:
			return
		}
	}
}

// fill implements transport.
func (p *publisher) fill(i *Info) { i.Transport = p.route.Transport() }
