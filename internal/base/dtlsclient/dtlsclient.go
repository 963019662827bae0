// Package dtlsclient sets up DTLS-SRTP (RFC 5764) for the WebRTC clients that test and
// benchmark a server. It shares no code with the server, so that a mistake there cannot
// be hidden by the same mistake here.
package dtlsclient

import (
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/pion/dtls/v3"
	"github.com/pion/srtp/v3"
)

// NewConn returns a DTLS connection to peer. If active is true, it takes the role of
// the DTLS client. It accepts any certificate unless options include
// dtls.WithVerifyPeerCertificate.
func NewConn(transport net.PacketConn, peer net.Addr, active bool, options ...dtls.Option) (*dtls.Conn, error) {
	client := []dtls.ClientOption{}
	server := []dtls.ServerOption{dtls.WithClientAuth(dtls.RequireAnyClientCert)}
	defaults := []dtls.Option{dtls.WithInsecureSkipVerify(true), dtls.WithExtendedMasterSecret(dtls.RequestExtendedMasterSecret)}
	for _, o := range append(defaults, options...) {
		client, server = append(client, o), append(server, o)
	}
	if active {
		return dtls.ClientWithOptions(transport, peer, client...)
	}
	return dtls.ServerWithOptions(transport, peer, server...)
}

// SRTP holds the negotiated profile and the contexts that decrypt and encrypt media.
type SRTP struct {
	Profile srtp.ProtectionProfile
	In, Out *srtp.Context
}

// Handshake runs the handshake of conn and derives the SRTP contexts. active must be
// the value that was passed to NewConn.
func Handshake(ctx context.Context, conn *dtls.Conn, active bool) (SRTP, error) {
	if err := conn.HandshakeContext(ctx); err != nil {
		return SRTP{}, err
	}
	state, ok := conn.ConnectionState()
	if !ok {
		return SRTP{}, errors.New("connection state is not available")
	}
	profile, ok := conn.SelectedSRTPProtectionProfile()
	if !ok {
		return SRTP{}, errors.New("no SRTP profile was chosen")
	}
	c := srtp.Config{Profile: srtp.ProtectionProfile(profile)}
	if err := c.ExtractSessionKeysFromDTLS(&state, active); err != nil {
		return SRTP{}, fmt.Errorf("derive keys: %w", err)
	}
	in, errIn := srtp.CreateContext(c.Keys.RemoteMasterKey, c.Keys.RemoteMasterSalt, c.Profile)
	out, errOut := srtp.CreateContext(c.Keys.LocalMasterKey, c.Keys.LocalMasterSalt, c.Profile)
	return SRTP{c.Profile, in, out}, errors.Join(errIn, errOut)
}

// ErrFingerprint reports a certificate that matches no fingerprint of the answer.
var ErrFingerprint = errors.New("the server's certificate does not match the fingerprint of its answer")

// Digest hashes a certificate with the hash function of RFC 8122 that has the given
// lower-case name. It returns nil for an unsupported function.
func Digest(hash string, der []byte) []byte {
	switch hash {
	case "sha-256":
		sum := sha256.Sum256(der)
		return sum[:]
	case "sha-384":
		sum := sha512.Sum384(der)
		return sum[:]
	case "sha-512":
		sum := sha512.Sum512(der)
		return sum[:]
	}
	return nil
}

// Fingerprint returns the SHA-256 digest of a certificate in SDP syntax.
func Fingerprint(der []byte) string { return ColonHex(Digest("sha-256", der)) }

// ColonHex formats b as colon-separated upper-case hex bytes.
func ColonHex(b []byte) string { return strings.ReplaceAll(fmt.Sprintf("% X", b), " ", ":") }
