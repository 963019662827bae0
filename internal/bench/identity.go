package bench

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"math/big"
	"time"

	"github.com/sluicemedia/sluice/internal/base/dtlsclient"
)

// check returns dtlsclient.ErrFingerprint unless the first certificate matches f.
func (f fingerprint) check(certs [][]byte, _ [][]*x509.Certificate) error {
	if len(certs) == 0 || !bytes.Equal(dtlsclient.Digest(f.hash, certs[0]), f.sum) {
		return dtlsclient.ErrFingerprint
	}
	return nil
}

// identity is the DTLS certificate of all viewers. They share it to save the
// generator's CPU time.
type identity struct {
	cert        tls.Certificate
	fingerprint string // in SDP syntax
}

func newIdentity() (identity, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return identity{}, fmt.Errorf("bench: generate key: %w", err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()),
		NotBefore:    time.Now().Add(-time.Hour),
		NotAfter:     time.Now().Add(7 * 24 * time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return identity{}, fmt.Errorf("bench: create certificate: %w", err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return identity{}, fmt.Errorf("bench: parse certificate: %w", err)
	}
	return identity{
		cert:        tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf},
		fingerprint: "sha-256 " + dtlsclient.Fingerprint(der),
	}, nil
}

// randomText returns n random bytes in hex, for ICE credentials.
func randomText(n int) string {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return hex.EncodeToString(b)
}
