package transport

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// restartWait limits how long Close waits for an ICE restart in progress. Pion cannot
// send anything, even close_notify, until a pair is nominated.
const restartWait = 400 * time.Millisecond

func randomSSRC() uint32 {
	var b [4]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint32(b[:]) | 1
}

// Publisher is the transport of one publisher. It uses a PeerConnection for ICE, DTLS
// and outgoing RTCP. Incoming media bypasses it and goes to a mediaReceiver, and data channels
// run on its DTLS connection. A publisher from an earlier process has a resumedLink instead.
type Publisher struct {
	group        *PublisherGroup
	session      Session
	peer         Peer
	created      time.Time
	onConnected  func() error
	onTrack      func(*IncomingTrack)
	onChange     func()                 // may be nil
	diag         *diagnostics           // allocated separately: route refers to it and may outlive the Publisher
	pc           *webrtc.PeerConnection // nil if resumed is not
	resumed      *resumedLink
	handshake    atomic.Pointer[DTLSState] // nil before the handshake, and without onChange
	in           *inbound
	media        *mediaReceiver
	channels     *channelSet   // nil without data channels
	dtls         chan net.Conn // receives the connection after the handshake; capacity 1
	stopData     func()        // ends runData
	route        *mux.Route
	fingerprints []negotiate.Fingerprint
	ssrc         uint32 // sender SSRC of the gateway's RTCP
	connected    sync.Once
	nominated    chan struct{} // signals ICE state changes to awaitRestart; capacity 1
	wg           sync.WaitGroup

	mu        sync.Mutex // guards the fields below; held for a whole restart
	offer     sdp.SessionDescription
	remote    negotiate.Credentials
	own       negotiate.Credentials
	up        bool
	restarted time.Time         // time of the last ICE restart; zero if none
	layers    map[string]uint32 // see PublisherState.Layers
}

// answer negotiates with pion and returns the answer for the publisher.
func (p *Publisher) answer(o *negotiate.Offer, plan *negotiate.IngestPlan) ([]byte, error) {
	text, err := p.offer.Marshal()
	if err != nil {
		return nil, fmt.Errorf("session: write own offer: %w", err)
	}
	pionAnswer, err := answerOffer(p.pc, string(text))
	if err != nil {
		return nil, err
	}
	own, err := negotiate.ParseIngestAnswer(pionAnswer)
	if err != nil {
		return nil, err
	}
	p.in.setExtensions(plan.Extensions, plan.TWCC)
	answer, err := o.FinishIngest(pionAnswer, p.group.cfg.answerConfig(own, p.peer))
	if err != nil {
		return nil, err
	}
	p.own = own
	// No check is accepted yet, so the handshake cannot have started.
	p.awaitKeys(strings.Contains(pionAnswer, "\na=setup:active"))
	p.route.Add(mux.NewGeneration(mux.Credentials(own), mux.Credentials(p.remote)))
	return answer, nil
}

// handleState handles a state change of the PeerConnection. Pion calls it on a new
// goroutine each time.
func (p *Publisher) handleState(state webrtc.PeerConnectionState) {
	switch state {
	case webrtc.PeerConnectionStateConnected:
		p.markConnected()
	case webrtc.PeerConnectionStateFailed:
		// The ICE timeouts are disabled, so DTLS must have failed.
		p.session.End(p.refineEndCause(p.diag.failureCause()))
	case webrtc.PeerConnectionStateClosed:
		// This has no effect if the session has already ended. Pion may skip the failed
		// state.
		p.session.End(p.refineEndCause(p.closeCause()))
	default:
	}
}

// closeCause returns why the PeerConnection was closed: a failed handshake if an alert
// was seen before it connected, and otherwise the peer's close_notify.
func (p *Publisher) closeCause() diagnosis.Cause {
	p.mu.Lock()
	up := p.up
	p.mu.Unlock()
	if !up && (p.diag.alertIn.Load() != 0 || p.diag.alertOut.Load() != 0) {
		return p.diag.failureCause()
	}
	return diagnosis.CausePeerClosed
}

// refineEndCause returns CauseFingerprint if the peer's certificate does not match the
// offer, and c otherwise.
func (p *Publisher) refineEndCause(c diagnosis.Cause) diagnosis.Cause {
	cert := p.pc.SCTP().Transport().GetRemoteCertificate()
	if len(cert) > 0 && !matchesFingerprint(p.fingerprints, cert) {
		return diagnosis.CauseFingerprint
	}
	return c
}

// markConnected reports, once, that the DTLS handshake has completed. Both pion's state
// change and the first packet call it, because the session must be connected before a
// track is announced.
func (p *Publisher) markConnected() {
	p.connected.Do(func() {
		p.mu.Lock()
		p.up = true
		p.mu.Unlock()
		p.session.Connected("") // pion does not expose the SRTP profile
		var err error
		if p.session.Notify(func() { err = p.onConnected() }) && err != nil {
			p.group.cfg.Log.Info("publisher refused after connecting", "err", err)
			p.session.End(diagnosis.CauseReplaced)
		}
		p.noteChange()
	})
}

// track announces a stream. It reports false if the session has ended.
func (p *Publisher) track(t *IncomingTrack) bool {
	p.markConnected()
	p.noteLayer(t)
	return p.session.Notify(func() { p.onTrack(t) })
}

// feedback sends packets in one datagram.
func (p *Publisher) feedback(packets []rtcp.Packet) error {
	var err error
	if p.resumed != nil {
		err = p.resumed.rtcp.write(packets)
	} else {
		err = p.pc.WriteRTCP(packets)
	}
	if errors.Is(err, errNoIndex) {
		p.session.End(diagnosis.CauseInternal)
	}
	if err != nil {
		return fmt.Errorf("session: send feedback: %w", err)
	}
	return nil
}

// Restart starts a new ICE session with the peer's new credentials and returns the
// gateway's. Pion discards the old session's addresses; DTLS and SRTP continue. After
// an error the old ICE session may be gone as well, and the peer must restart again.
func (p *Publisher) Restart(remote negotiate.Credentials) (negotiate.Credentials, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	own, err := p.renewCredentials(remote)
	if err != nil {
		return negotiate.Credentials{}, err
	}
	p.route.Add(mux.NewGeneration(mux.Credentials(own), mux.Credentials(remote)))
	p.route.Remove(p.own.UFrag)
	p.remote, p.own, p.restarted = remote, own, time.Now()
	return own, nil
}

// renewCredentials returns the gateway's credentials for an ICE restart. The caller holds p.mu.
func (p *Publisher) renewCredentials(remote negotiate.Credentials) (negotiate.Credentials, error) {
	if p.resumed != nil {
		return negotiate.Credentials{UFrag: rand.Text(), Pwd: rand.Text()}, nil
	}
	negotiate.SetCredentials(&p.offer, remote)
	text, err := p.offer.Marshal()
	if err != nil {
		return negotiate.Credentials{}, fmt.Errorf("session: write own offer: %w", err)
	}
	answer, err := answerOffer(p.pc, string(text))
	if err != nil {
		return negotiate.Credentials{}, err
	}
	return negotiate.ParseIngestAnswer(answer)
}

// Sweep ends the session if it has not connected in time or has lost consent, and
// otherwise sends a keepalive if one is due. The owner calls it about once a second.
func (p *Publisher) Sweep(now time.Time) {
	p.mu.Lock()
	up, restarted := p.up, p.restarted
	p.mu.Unlock()
	checked := p.route.LastCheck()
	switch {
	case !up && now.Sub(p.created) > p.group.cfg.ConnectTimeout:
		if checked.IsZero() {
			p.session.End(p.attempt().noICECause(p.diag, now))
		} else {
			p.session.End(p.diag.timeoutCause())
		}
	case !up:
	case now.Sub(p.route.LastReceived()) > p.group.cfg.ConsentTimeout,
		// No check has arrived for the new ICE session. Media may still arrive on the old
		// one, but pion no longer sends to it.
		restarted.After(checked) && now.Sub(restarted) > p.group.cfg.ConsentTimeout:
		p.session.End(p.silenceCause())
	case p.isUnheard():
		p.route.Probe()
	default:
		p.route.KeepAlive(now)
	}
}

// silenceCause returns the cause for a peer that has stopped sending. One that this process has
// never heard was lost with the earlier one.
func (p *Publisher) silenceCause() diagnosis.Cause {
	if p.isUnheard() {
		return diagnosis.CauseNodeLost
	}
	return diagnosis.CauseConsentLost
}

// Diagnose returns the current problem with the connection, or "" if there is none.
func (p *Publisher) Diagnose(now time.Time) diagnosis.Cause {
	p.mu.Lock()
	up, restarted := p.up, p.restarted
	p.mu.Unlock()
	lastReceived := p.route.LastReceived()
	switch {
	case !up:
		return p.attempt().waitingCause(p.diag, now, p.created, p.route.FirstCheck())
	case now.Sub(lastReceived) >= noticeAfter && p.in.sentFromUnknownAddr(p.group.cfg.Mux.Traces, now):
		return diagnosis.CauseAddressChanged
	case p.diag.pathLost(now, lastReceived):
		return diagnosis.CausePathLost
	case restarted.After(p.route.LastCheck()) && now.Sub(restarted) >= noticeAfter:
		return diagnosis.CauseICERefused // media on the old ICE session does not count; see Sweep
	}
	return ""
}

// Refine returns a more specific cause for the media problem c. Media may appear to be
// missing because its packets match no track.
func (p *Publisher) Refine(c diagnosis.Cause, now time.Time) diagnosis.Cause {
	if (c == diagnosis.CauseNoRTP || c == diagnosis.CauseNoVideo || c == diagnosis.CauseSilent) && now.Sub(p.in.lastUnmatchedAt()) < unmatchedRetention {
		return diagnosis.CauseUnknownPackets
	}
	return c
}

// Close sends close_notify and releases all resources. It must be called once, and may
// block for a few hundred milliseconds.
func (p *Publisher) Close() {
	p.media.close()
	p.stopData()
	p.wg.Wait()
	p.closeDTLS()
	p.in.close()
	p.route.Close()
}

// closeDTLS sends close_notify unless the route suppresses it.
func (p *Publisher) closeDTLS() {
	if p.resumed != nil {
		p.resumed.close(!p.route.SuppressCloseNotify)
		return
	}
	p.awaitRestart()
	if err := p.pc.GracefulClose(); err != nil {
		p.group.cfg.Log.Debug("cannot close peer connection", "err", err)
	}
}

// awaitRestart waits up to restartWait for an ICE restart to complete.
func (p *Publisher) awaitRestart() {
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

// Info returns the publisher's current transport.
func (p *Publisher) Info() Info { return Info{Transport: p.route.Transport()} }

// Usage returns the publisher's current transport and the bytes received from it.
func (p *Publisher) Usage() Usage {
	return Usage{Transport: p.route.Transport(), Bytes: p.in.received.Load()}
}

// attempt describes the publisher's latest ICE session.
func (p *Publisher) attempt() attempt {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.group.cfg.attempt(p.peer, p.remote.UFrag)
}
