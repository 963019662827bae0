package transport

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"math/big"
	"strings"
	"time"

	"github.com/pion/dtls/v3"
)

// NewCertificate creates the self-signed certificate that is presented to all peers.
// Peers check only that its fingerprint matches the answer.
func NewCertificate() (cert tls.Certificate, fingerprint string, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, "", fmt.Errorf("session: generate key: %w", err)
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	if err != nil {
		return tls.Certificate{}, "", fmt.Errorf("session: generate serial number: %w", err)
	}
	now := time.Now()
	template := &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: "sluice"},
		NotBefore:    now.AddDate(0, 0, -1), // allow for clock skew
		NotAfter:     now.AddDate(1, 0, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, "", fmt.Errorf("session: create certificate: %w", err)
	}
	sum := sha256.Sum256(der)
	pairs := make([]string, len(sum))
	for i, b := range sum {
		pairs[i] = fmt.Sprintf("%02X", b)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, strings.Join(pairs, ":"), nil
}

// dtlsOptions holds the DTLS options that all viewers share.
type dtlsOptions struct{ shared []dtls.Option }

func newDTLSOptions(cert tls.Certificate, log *slog.Logger) dtlsOptions {
	return dtlsOptions{shared: []dtls.Option{
		dtls.WithCertificates(cert),
		// As server, the gateway's order decides, and GCM costs less than half as much
		// as AES_CM. As client, the viewer decides, and Chromium picks AES_CM. Omitting
		// AES_CM would force GCM there, but a viewer that supports only AES_CM would
		// send a fatal alert and not try again.
		dtls.WithSRTPProtectionProfiles(dtls.SRTP_AEAD_AES_128_GCM, dtls.SRTP_AEAD_AES_256_GCM, dtls.SRTP_AES128_CM_HMAC_SHA1_80),
		dtls.WithExtendedMasterSecret(dtls.RequireExtendedMasterSecret),
		dtls.WithInsecureSkipVerify(true), // self-signed; verified by fingerprint instead
		dtls.WithFlightInterval(flightInterval),
		dtls.WithLoggerFactory(pionLogs{log}),
	}}
}

// server returns the options for the server role. A client certificate is required,
// because the fingerprint check would be skipped without one. The cookie exchange is
// disabled, because the connectivity check has already verified the address.
func (d dtlsOptions) server(verify dtls.Option) []dtls.ServerOption {
	o := []dtls.ServerOption{verify, dtls.WithClientAuth(dtls.RequireAnyClientCert), dtls.WithInsecureSkipVerifyHello(true)}
	for _, s := range d.shared {
		o = append(o, s)
	}
	return o
}

func (d dtlsOptions) client(verify dtls.Option) []dtls.ClientOption {
	o := []dtls.ClientOption{verify}
	for _, s := range d.shared {
		o = append(o, s)
	}
	return o
}
