package dial

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/env"
)

// CertificateError means that a server's certificate is not trusted. It wraps bridge.ErrTLS.
type CertificateError struct {
	Fingerprint string // of that certificate, as in bridge.Remote
	reason      string
}

func (e *CertificateError) Error() string {
	return fmt.Sprintf("%v: %s; its fingerprint is %s", bridge.ErrTLS, e.reason, e.Fingerprint)
}

func (*CertificateError) Unwrap() error { return bridge.ErrTLS }

// DialTLSContext also completes a TLS handshake, and verifies the certificate for HOST. A
// handshake that fails before the timeout returns bridge.ErrTLS.
func (d *Dialer) DialTLSContext(ctx context.Context, network, address string) (net.Conn, error) {
	return dialTLS(ctx, d, network, address, &tls.Config{RootCAs: d.roots, MinVersion: tls.VersionTLS12})
}

// Pinned returns a Dialer that trusts only the certificate with a fingerprint, whatever its names,
// issuer and dates. It returns d if the fingerprint is empty.
func Pinned(d bridge.Dialer, fingerprint string) bridge.Dialer {
	if fingerprint == "" {
		return d
	}
	return pinned{d, fingerprint}
}

type pinned struct {
	bridge.Dialer
	fingerprint string
}

func (p pinned) Env() *env.Env { return bridge.EnvOf(p.Dialer) }

func (p pinned) DialTLSContext(ctx context.Context, network, address string) (net.Conn, error) {
	cfg := &tls.Config{InsecureSkipVerify: true, VerifyConnection: p.verify, MinVersion: tls.VersionTLS12} //nolint:gosec // verify checks the certificate
	return dialTLS(ctx, p, network, address, cfg)
}

func (p pinned) verify(state tls.ConnectionState) error {
	if seen := fingerprintOf(state.PeerCertificates[0]); seen != p.fingerprint {
		return &CertificateError{Fingerprint: seen, reason: "the certificate is not the expected one"}
	}
	return nil
}

func fingerprintOf(c *x509.Certificate) string { return fmt.Sprintf("%x", sha256.Sum256(c.Raw)) }

func dialTLS(ctx context.Context, d bridge.Dialer, network, address string, cfg *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, bridge.SilenceTimeout)
	defer cancel()
	raw, err := d.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	cfg.ServerName, _, _ = net.SplitHostPort(address) // DialContext has checked it
	c := tls.Client(raw, cfg)
	if err := c.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, cmp.Or(ctx.Err(), describeTLS(err))
	}
	return c, nil
}

// describeTLS explains a failed handshake without quoting the certificate.
func describeTLS(err error) error {
	reason := "the certificate has expired or is invalid"
	failure, wasVerified := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case errors.Is(err, bridge.ErrTLS):
		return err
	case !wasVerified:
		return fmt.Errorf("%w: the server does not accept TLS 1.2 or 1.3 for this name", bridge.ErrTLS)
	case errors.As(err, new(x509.HostnameError)):
		reason = "the certificate is for another name"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		reason = "the certificate's issuer is not trusted"
	}
	return &CertificateError{Fingerprint: fingerprintOf(failure.UnverifiedCertificates[0]), reason: reason}
}
