package transport

import (
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/srtp/v3"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

const (
	handshakeQueue   = 16                     // datagrams queued for one handshake
	flightInterval   = 100 * time.Millisecond // until the first retransmission of a flight
	maxHandshakeTime = 10 * time.Second       // from the first check until the keys are known
)

// MaxRepeats limits the retransmissions of the last flight to one viewer.
const MaxRepeats = 32

var (
	errFingerprint = errors.New("session: the certificate does not match the offer's fingerprint")
	errNoProfile   = errors.New("session: no SRTP protection profile")
)

// handshake is the state of a viewer's DTLS handshake while its goroutine runs.
type handshake struct {
	pipe    *mux.Pipe
	turn    turn
	started time.Time
	cancel  func()        // aborts the handshake
	done    chan struct{} // closed when the goroutine has released the connection
	evicted atomic.Bool   // the limiter aborted it to make room for others
}

// requestHandshake starts the handshake, or queues it if the limiter is full. The
// caller holds v.mu.
func (v *Viewer) requestHandshake() {
	v.phase = phaseWaiting
	if v.group.limiter.tryAcquire(v) {
		v.startHandshake()
	}
}

// admit starts the handshake of a queued viewer. It reports false if the viewer has
// been closed meanwhile.
func (v *Viewer) admit() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.phase != phaseWaiting {
		return false
	}
	v.startHandshake()
	return true
}

// bufferHello keeps the datagrams of a ClientHello until the handshake starts, so that
// the viewer need not retransmit it. A retransmission replaces the buffered copy. The
// caller holds v.mu.
func (v *Viewer) bufferHello(b []byte) {
	if first := len(b) > 22 && isClientHello(b) && b[19] == 0 && b[20] == 0 && b[21] == 0; first { // fragment offset
		v.hello = v.hello[:0]
	}
	if len(v.hello)+len(b) > mux.MaxDatagram {
		v.group.mux.Drop(mux.DropClientHello)
		return
	}
	v.hello = append(v.hello, b...) // records may share a datagram
}

// startHandshake starts the handshake goroutine. The caller holds v.mu.
func (v *Viewer) startHandshake() {
	v.phase = phaseHandshaking
	// The handshake belongs to no request; Close cancels it.
	ctx, cancel := context.WithTimeout(context.Background(), v.group.HandshakeTimeout) //nolint:forbidigo // see above
	hs := &handshake{
		pipe: mux.NewPipe(v.group.mux, handshakeQueue, v.write), turn: turn{granted: make(chan struct{}, 1)},
		started: time.Now(), cancel: cancel, done: make(chan struct{}),
	}
	v.handshake = hs
	v.group.limiter.register(hs)
	if len(v.hello) > 0 {
		v.push(v.hello)
		v.hello = nil
	}
	v.group.started.Add(1)
	v.group.wg.Go(func() { v.runHandshake(ctx, hs) })
}

// runHandshake performs the handshake, starts media and then drops the DTLS connection.
func (v *Viewer) runHandshake(ctx context.Context, hs *handshake) {
	defer close(hs.done)
	defer v.group.limiter.release(hs)                   //nolint:contextcheck // may start another viewer's handshake
	defer func() { hs.cancel(); _ = hs.pipe.Close() }() // closing a Pipe cannot fail
	conn, keys, err := v.negotiateKeys(ctx, hs)
	if err != nil {
		v.group.failed.Add(1)
		if hs.evicted.Load() {
			err = context.DeadlineExceeded
		}
		v.group.log.Debug("handshake failed", "session", v.peer.SessionID, "err", err)
		v.session.End(handshakeCause(err, &v.diag))
		return
	}
	v.group.done.Add(1)
	sections, connected, err := v.startMedia(keys)
	if err != nil {
		_ = conn.Close() // sends close_notify
		v.session.End(diagnosis.CauseInternal)
		return
	}
	v.session.Connected(keys.Profile.String())
	v.session.Notify(func() { connected(v.egress, sections) })
	v.dropConn(hs, conn) //nolint:contextcheck // a late alert may outlive the handshake's deadline
}

// negotiateKeys runs the DTLS handshake and derives the SRTP keys (RFC 5764). On error,
// it has sent any alert that was due and closed the connection.
func (v *Viewer) negotiateKeys(ctx context.Context, hs *handshake) (*dtls.Conn, egress.Keys, error) {
	v.mu.Lock()
	to := net.UDPAddrFromAddrPort(v.pair)
	v.mu.Unlock()
	differs := false
	verify := dtls.WithVerifyPeerCertificate(func(certs [][]byte, _ [][]*x509.Certificate) error {
		if len(certs) == 0 || !matchesFingerprint(v.fingerprints, certs[0]) {
			differs = true
			return errFingerprint
		}
		return nil
	})
	var conn *dtls.Conn
	var err error
	gated := &gatedConn{Pipe: hs.pipe, turn: &hs.turn}
	if v.active {
		conn, err = dtls.ClientWithOptions(gated, to, v.group.dtls.client(verify)...)
	} else {
		conn, err = dtls.ServerWithOptions(gated, to, v.group.dtls.server(verify)...)
	}
	if err != nil {
		return nil, egress.Keys{}, fmt.Errorf("session: set up DTLS: %w", err)
	}
	if err = conn.HandshakeContext(ctx); err != nil {
		_ = conn.Close() // the handshake error matters more
		if differs {
			err = errFingerprint
		}
		return nil, egress.Keys{}, fmt.Errorf("session: DTLS handshake: %w", err)
	}
	keys, err := extractKeys(conn, v.active)
	if err != nil {
		_ = conn.Close() // as above
		return nil, egress.Keys{}, err
	}
	return conn, keys, nil
}

func extractKeys(conn *dtls.Conn, active bool) (egress.Keys, error) {
	st, ok := conn.ConnectionState()
	if !ok {
		return egress.Keys{}, errors.New("session: no DTLS state")
	}
	p, ok := conn.SelectedSRTPProtectionProfile()
	if !ok {
		return egress.Keys{}, errNoProfile
	}
	c := srtp.Config{Profile: srtp.ProtectionProfile(p)}
	if err := c.ExtractSessionKeysFromDTLS(&st, active); err != nil {
		return egress.Keys{}, fmt.Errorf("session: derive SRTP keys: %w", err)
	}
	return egress.Keys{
		Profile:  c.Profile,
		LocalKey: c.Keys.LocalMasterKey, LocalSalt: c.Keys.LocalMasterSalt,
		RemoteKey: c.Keys.RemoteMasterKey, RemoteSalt: c.Keys.RemoteMasterSalt,
	}, nil
}

// handshakeCause returns the cause for a handshake that failed with err.
func handshakeCause(err error, diag *diagnostics) diagnosis.Cause {
	switch {
	case errors.Is(err, errNoProfile):
		return diagnosis.CauseNoProfile
	case errors.Is(err, errFingerprint):
		return diagnosis.CauseFingerprint
	case errors.Is(err, context.DeadlineExceeded):
		return diagnosis.CauseDTLSTimeout
	}
	return diag.failureCause()
}

// startMedia starts sending to the viewer. It fails if the viewer has been closed
// meanwhile.
func (v *Viewer) startMedia(k egress.Keys) ([]negotiate.ViewerSection, func(*egress.Viewer, []negotiate.ViewerSection), error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.phase == phaseClosed {
		return nil, nil, ErrClosed
	}
	if err := v.egress.Start(k, v.pair); err != nil {
		return nil, nil, fmt.Errorf("session: start sending: %w", err)
	}
	v.phase = phaseDropping
	sections, connected := v.sections, v.connected
	v.sections, v.connected, v.fingerprints = nil, nil, nil
	return sections, connected, nil
}

// matchesFingerprint reports whether certificate has one of the fingerprints.
func matchesFingerprint(fingerprints []negotiate.Fingerprint, certificate []byte) bool {
	for _, f := range fingerprints {
		var sum []byte
		switch f.Hash {
		case "sha-256":
			s := sha256.Sum256(certificate)
			sum = s[:]
		case "sha-384":
			s := sha512.Sum384(certificate)
			sum = s[:]
		case "sha-512":
			s := sha512.Sum512(certificate)
			sum = s[:]
		}
		if sum != nil && subtle.ConstantTimeCompare(sum, f.Value) == 1 {
			return true
		}
	}
	return false
}
