package link_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
)

// newAuthority creates a CA and returns the path of its file.
func newAuthority(t *testing.T, cluster string) string {
	t.Helper()
	text, err := link.NewAuthority(cluster)
	if err != nil {
		t.Fatal(err)
	}
	return write(t, text)
}

func write(t *testing.T, text []byte) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// member returns the identity of a node that has the CA key.
func member(t *testing.T, ca, node string) *link.Identity {
	t.Helper()
	id, err := link.LoadIdentity(link.IdentityConfig{Node: node, CA: ca, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// CAs from other tools work, with any key type and encoding, and without a URI as helm
// creates them.
func TestExternalAuthorities(t *testing.T) {
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	ecKey, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	_, edKey, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	sec1, err := x509.MarshalECPrivateKey(ecKey)
	if err != nil {
		t.Fatal(err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(edKey)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		key crypto.Signer
		pem pem.Block
	}{
		"RSA":     {rsaKey, pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(rsaKey)}},
		"P-384":   {ecKey, pem.Block{Type: "EC PRIVATE KEY", Bytes: sec1}},
		"Ed25519": {edKey, pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8}},
	} {
		template := &x509.Certificate{
			SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "sluice"}, IsCA: true, BasicConstraintsValid: true,
			KeyUsage: x509.KeyUsageCertSign, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		}
		der, err := x509.CreateCertificate(rand.Reader, template, template, c.key.Public(), c.key)
		if err != nil {
			t.Fatal(err)
		}
		ca := write(t, append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&c.pem)...))
		a := listen(t, member(t, ca, "a"))
		token := write(t, []byte(newToken(t, ca, "", time.Minute)))
		id, err := link.LoadIdentity(link.IdentityConfig{Node: "b", TokenFile: token, Join: []string{a.Address()}, Dir: t.TempDir()})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if id.Cluster() != "sluice" {
			t.Errorf("%s: cluster %q, want sluice", name, id.Cluster())
		}
	}
}
