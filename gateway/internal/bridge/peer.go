package bridge

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"net/url"

	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

// Names of protocols, as in the API. Each includes its variant over TLS.
const (
	RTMP = "rtmp"
	SRT  = "srt"
	RTSP = "rtsp"
)

// Errors that adapters wrap. No error of an adapter contains a key, a secret, the path or
// query of a URL, or a peer's text, which may repeat them.
var (
	// ErrMalformed means that the peer violated its protocol or exceeded a limit.
	ErrMalformed = errors.New("malformed stream")
	// ErrNoKeyframe means that a Diagnoser has given up.
	ErrNoKeyframe = errors.New("video arrives, but no keyframe that can be decoded")
	// ErrUnauthorized means that a remote server refused the secret.
	ErrUnauthorized = errors.New("the server refused the credentials")
	// ErrRefused means that a remote server declined a request for another reason.
	ErrRefused = errors.New("the server refused the request")
	// ErrTLS means that the TLS handshake with a remote server failed.
	ErrTLS = errors.New("the TLS handshake failed")
	// ErrAddress means that a URL leads to an address that the node may not reach.
	ErrAddress = errors.New("the address is not allowed")
)

// Request is what a client asks for when it connects. Nothing in it has been validated.
type Request struct {
	Protocol    string
	Room        string
	Publication string // "" for the default
	Key         string // "" if the client sent none
	Remote      netip.Addr
	Agent       string // the client's name for its software; at most 256 bytes
}

// Encoder is a client that has asked to publish. Its owner calls Accept or Refuse, once.
type Encoder interface {
	Request() Request
	// Accept tells the client to send. After an error the connection is closed.
	Accept() (Reader, error)
	// Refuse reports an HTTP status and a text as far as the protocol can, and closes the connection.
	Refuse(status int, text string)
}

// Remote is a stream on another server.
type Remote struct {
	URL    *url.URL
	Secret string // the password, stream key, passphrase or token; may be empty
	// Fingerprint is the SHA-256, in hexadecimal, of the only certificate to trust. If it is
	// empty, the system's authorities decide. See dial.Pinned.
	Fingerprint string
	// Account is charged for what is on its way to the server. Its owner ends the connection when
	// it ends. It may be nil.
	Account *memory.Account
}

// Dialer reaches only the addresses that the node's settings allow. For others it returns ErrAddress.
type Dialer interface {
	// DialContext opens a TCP connection to HOST:PORT.
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
	// DialTLSContext also completes a TLS handshake and verifies the certificate.
	DialTLSContext(ctx context.Context, network, address string) (net.Conn, error)
	// Resolve returns an allowed address of HOST:PORT, for a protocol that opens its own socket.
	Resolve(ctx context.Context, address string) (netip.AddrPort, error)
}

// EnvOf returns the environment in which a protocol opens its own sockets. It is nil, which means
// the system, unless the Dialer has one.
func EnvOf(d Dialer) *env.Env {
	if d, ok := d.(interface{ Env() *env.Env }); ok {
		return d.Env()
	}
	return nil
}
