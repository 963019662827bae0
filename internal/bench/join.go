package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"github.com/pion/dtls/v3"

	"github.com/sluicemedia/sluice/internal/base/dtlsclient"
)

// joiner connects viewers and holds the state that their joins share.
type joiner struct {
	client   *client
	browser  bool    // see Config.Browser
	loss     float64 // see Config.Loss
	bind     netip.Addr
	identity identity
	profiles []dtls.SRTPProtectionProfile
	network  network
	fleet    *fleet
	timeout  time.Duration // for each join
	// handshakeSlots limits concurrent DTLS handshakes. More of them would only slow
	// each one down.
	handshakeSlots chan struct{}
}

const (
	maxHandshakes = 48
	// checkInterval is the initial RTO of RFC 8445 section 14.3 for one check at a
	// time. checkTimeout applies to each candidate.
	checkInterval = 100 * time.Millisecond
	checkTimeout  = 3 * time.Second
	flightTimeout = 250 * time.Millisecond
)

// join creates and connects a viewer. On failure it deletes the session and closes the
// socket.
func (j *joiner) join(ctx context.Context, endpoint string, number int, sampled bool) (*viewer, error) {
	v := &viewer{
		fleet: j.fleet, number: number, sampled: sampled, link: newLossyLink(j.loss, number), checked: make(chan struct{}, 1),
		check: checker{ufrag: randomText(4), pwd: randomText(12), tieBreaker: rand.Uint64()}, //nolint:gosec // G404: the ICE tie-breaker is not secret
	}
	if j.browser {
		v.feedback = newFeedback()
	}
	j.fleet.joinStarted()
	defer j.fleet.joinFinished()
	var err error
	v.sock, err = j.network.open(j.bind, v)
	if err != nil {
		return nil, err
	}
	v.start = time.Now()
	if err = j.establish(ctx, endpoint, v); err == nil {
		j.fleet.add(v)
		return v, nil
	}
	return nil, errors.Join(err, j.leave(ctx, v))
}

// stageError names the stage of a join that failed.
type stageError struct {
	stage string
	err   error
}

func (e *stageError) Error() string { return e.stage + ": " + e.err.Error() }
func (e *stageError) Unwrap() error { return e.err }

func (j *joiner) establish(ctx context.Context, endpoint string, v *viewer) error {
	sdp, session, err := j.client.post(ctx, endpoint, viewerOffer(v.check.ufrag, v.check.pwd, j.identity.fingerprint, v.sock.local(), j.browser))
	if err != nil {
		return err
	}
	v.session, v.answered = session, time.Since(v.start)
	a, err := parseAnswer(sdp)
	if err != nil {
		return err
	}
	if err := j.nominate(ctx, v, a); err != nil {
		return &stageError{"ICE", timeoutOr(ctx, j.timeout, err)}
	}
	select {
	case j.handshakeSlots <- struct{}{}:
		defer func() { <-j.handshakeSlots }()
	case <-ctx.Done():
		return &stageError{"DTLS", timeoutOr(ctx, j.timeout, ctx.Err())}
	}
	if err := j.handshake(ctx, v, a); err != nil {
		return &stageError{"DTLS", timeoutOr(ctx, j.timeout, err)}
	}
	return nil
}

// timeoutOr returns a timeout error if the deadline of ctx has passed, and err
// otherwise.
func timeoutOr(ctx context.Context, timeout time.Duration, err error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("no response within %v", timeout)
	}
	return err
}

// nominate tries the server's candidates in turn until one responds to a check.
func (j *joiner) nominate(ctx context.Context, v *viewer, a *answer) error {
	candidates := a.reachable(j.bind)
	if len(candidates) == 0 {
		return errors.New("no UDP candidate in the local address family")
	}
	for _, to := range candidates {
		if err := v.sock.connect(to); err != nil {
			continue // no route; try the next candidate
		}
		v.fleet.mu.Lock()
		v.remote, v.answer = to, a
		v.check.remoteUfrag, v.check.remotePwd = a.ufrag, a.pwd
		v.pipe = newPipe(net.UDPAddrFromAddrPort(to), v.sock.send)
		request, err := v.check.request()
		v.fleet.mu.Unlock()
		if err != nil {
			return err
		}
		ok, err := v.sendCheck(ctx, request)
		if ok || err != nil {
			return err
		}
	}
	return errors.New("no response to any connectivity check")
}

// sendCheck retransmits request until the server responds or checkTimeout has passed.
func (v *viewer) sendCheck(ctx context.Context, request []byte) (answered bool, err error) {
	timeout := time.NewTimer(checkTimeout)
	defer timeout.Stop()
	retransmit := time.NewTicker(checkInterval)
	defer retransmit.Stop()
	for {
		_ = v.sock.send(request) // a closed port may still open
		select {
		case <-v.checked:
			return true, nil
		case <-retransmit.C:
		case <-timeout.C:
			return false, nil
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// handshake runs the DTLS handshake, keeps the SRTP keys and discards the connection.
func (j *joiner) handshake(ctx context.Context, v *viewer, a *answer) error {
	conn, err := dtlsclient.NewConn(v.pipe, net.UDPAddrFromAddrPort(v.remote), a.passive,
		dtls.WithCertificates(j.identity.cert), dtls.WithVerifyPeerCertificate(a.fingerprint.check),
		dtls.WithSRTPProtectionProfiles(j.profiles...), dtls.WithFlightInterval(flightTimeout))
	if err != nil {
		return err
	}
	keys, err := dtlsclient.Handshake(ctx, conn, a.passive)
	if err == nil {
		v.installKeys(keys, a.passive)
	}
	// Close reaches the server only if the handshake failed: installKeys retires the
	// pipe.
	return errors.Join(err, conn.Close())
}

// installKeys stores the SRTP contexts of a completed handshake and decrypts the
// packets that arrived before it.
func (v *viewer) installKeys(keys dtlsclient.SRTP, client bool) {
	if !v.readsWhole() {
		keys.In = nil
	}
	flight := v.pipe.retire()
	v.fleet.mu.Lock()
	defer v.fleet.mu.Unlock()
	v.profile, v.in, v.out, v.connected = keys.Profile, keys.In, keys.Out, true
	v.connectTime = time.Since(v.start)
	for _, d := range v.early {
		v.readStamps(video, d.b, d.arrival, d.now)
	}
	v.early = nil
	if !client {
		v.flight = flight // the DTLS server sends the final flight
	}
}

// leave deletes the viewer's session, even if ctx is done, and closes its socket.
func (j *joiner) leave(ctx context.Context, v *viewer) error {
	var err error
	if v.session != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
		defer cancel()
		err = j.client.leave(ctx, v.session)
	}
	return errors.Join(err, v.sock.close())
}

// leaveTimeout limits the time to delete one session.
const leaveTimeout = 5 * time.Second
