package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"
)

// ALPN protocol names (RFC 7301).
const (
	alpnRaft  = "sluice-raft/1"
	alpnMedia = "sluice-media/1"
	alpnJoin  = "sluice-join/1"
	alpnHTTP  = "h2"
)

func (p Protocol) alpn() string {
	switch p {
	case Raft:
		return alpnRaft
	case Media:
		return alpnMedia
	default:
		return ""
	}
}

// serverTLS returns the configuration for accepted connections. A client without a
// certificate of this cluster fails the handshake, unless it connects only to request
// one.
func (id *Identity) serverTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			creds := id.credentials()
			config := &tls.Config{
				MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, Certificates: []tls.Certificate{creds.cert},
				NextProtos: []string{alpnRaft, alpnMedia, alpnHTTP}, ClientAuth: tls.RequireAnyClientCert,
				VerifyConnection: func(state tls.ConnectionState) error {
					return creds.check(state.PeerCertificates, "")
				},
			}
			switch {
			case len(hello.SupportedProtos) == 0: // crypto/tls would accept this
				return nil, errors.New("the peer offered no ALPN protocol")
			case slices.Equal(hello.SupportedProtos, []string{alpnJoin}):
				config.NextProtos, config.ClientAuth, config.VerifyConnection = []string{alpnJoin}, tls.RequestClientCert, nil
			}
			return config, nil
		},
	}
}

// clientTLS returns the configuration for dialing the node want. An empty want accepts
// any node of the cluster.
func (id *Identity) clientTLS(want, alpn string) *tls.Config {
	creds := id.credentials()
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{creds.cert}, NextProtos: []string{alpn},
		InsecureSkipVerify: true, //nolint:gosec // certificates name nodes, not hosts; VerifyConnection verifies the chain
		VerifyConnection: func(state tls.ConnectionState) error {
			if state.NegotiatedProtocol != alpn {
				return ErrOtherPort // the server ignores ALPN
			}
			return creds.check(state.PeerCertificates, want)
		},
	}
}

// secure performs the TLS handshake and waits for the peer's first byte, because in TLS
// 1.3 a rejected client certificate is reported only after the handshake.
func (id *Identity) secure(ctx context.Context, raw net.Conn, want, alpn string) (*conn, error) {
	config := id.clientTLS(want, alpn)
	c := tls.Client(raw, config)
	err := c.HandshakeContext(ctx)
	if err != nil {
		return nil, describeDialError(err, config)
	}
	_, node, err := namesOf(c.ConnectionState().PeerCertificates[0])
	if err != nil {
		return nil, err
	}
	opened := &conn{Conn: c, node: node}
	// The peer sends an ack or its HTTP/2 settings first.
	if _, err := opened.peek(); err != nil {
		return nil, describeDialError(err, config)
	}
	return opened, nil
}

// errNoProtocol is the no_application_protocol alert (RFC 7301 section 3.2).
const errNoProtocol = tls.AlertError(120)

// describeDialError adds advice to the error of a failed TLS dial.
func describeDialError(err error, config *tls.Config) error {
	var remote *net.OpError
	var plain tls.RecordHeaderError
	switch own := config.Certificates[0].Leaf; {
	case errors.As(err, &plain) && string(plain.RecordHeader[:]) == "HTTP/",
		errors.As(err, &remote) && remote.Op == "remote error" && remote.Err.Error() == errNoProtocol.Error():
		return fmt.Errorf("%w (%w)", ErrOtherPort, err)
	case errors.As(err, &plain):
		return fmt.Errorf("the peer does not use TLS: does it have a --cluster-ca? (%w)", err)
	case errors.As(err, &remote) && remote.Op == "remote error" && time.Now().After(own.NotAfter):
		return fmt.Errorf("the peer rejected this node's certificate, which expired at %s (%w)", own.NotAfter.Format(time.RFC3339), err)
	case errors.As(err, &remote) && remote.Op == "remote error":
		return fmt.Errorf("the peer rejected this node's certificate; see its log for the reason (%w)", err)
	case errors.Is(err, io.EOF), errors.As(err, &remote) && remote.Op == "read" && !remote.Timeout():
		return fmt.Errorf("the peer closed the connection: does it have a --cluster-ca? (%w)", err)
	default:
		return err
	}
}
