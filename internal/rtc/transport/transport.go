package transport

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"log/slog"
	"net/netip"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// ErrClosed is returned by an operation on a closed transport.
var ErrClosed = errors.New("session: transport is closed")

// Config holds the settings that all transports of a node share.
type Config struct {
	Mux         *mux.Mux
	Certificate tls.Certificate         // from NewCertificate
	Fingerprint string                  // of Certificate
	Candidates  func() []netip.AddrPort // returns the present ones
	TCP         bool                    // the candidates also accept ICE-TCP
	Log         *slog.Logger

	ConnectTimeout time.Duration // from Open until DTLS completes
	ConsentTimeout time.Duration // silence that ends a session
}

// Session is the owner of one transport. Any goroutine may call its methods.
type Session interface {
	// Notify calls f, serialized with the session's other callbacks. It reports false,
	// without calling f, if the session has ended.
	Notify(f func()) bool
	// Connected is called once, when the DTLS handshake has completed. The SRTP protection
	// profile is "" if it is unknown.
	Connected(profile string)
	// End ends the session. It must return immediately, and arrange for the transport's
	// Close to be called on another goroutine.
	End(diagnosis.Cause)
}

// Peer identifies the client of a transport in logs and diagnoses.
type Peer struct {
	SessionID string       // the public ID
	Addr      netip.Addr   // source of the HTTP request; zero if unknown
	Near      []netip.Addr // see reach.Route
}

// Info is a snapshot of a transport.
type Info struct {
	Transport string              // one of the mux.Transport constants; "" before the peer has been reached
	Viewer    *egress.ViewerStats // nil for a publisher
}

// Usage is the part of a transport's state that can be read without allocating.
type Usage struct {
	Transport string // see Info
	Bytes     uint64 // of RTP payload sent to a viewer or received from a publisher, without retransmissions
}

// answerConfig returns the SDP parameters of a session with the given local credentials.
func (c *Config) answerConfig(local negotiate.Credentials, peer Peer) negotiate.AnswerConfig {
	return negotiate.AnswerConfig{
		SessionID: newSDPSession(), UFrag: local.UFrag, Pwd: local.Pwd,
		Fingerprint: c.Fingerprint, Candidates: c.Candidates(), Near: peer.Near, TCP: c.TCP,
	}
}

// newSDPSession returns a session ID for the o= line (RFC 8866 section 5.2). Browsers
// require it to fit a signed 64-bit integer.
func newSDPSession() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:]) >> 1
}
