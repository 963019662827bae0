package link

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/bounded"
)

const (
	authorityLifetime = 10 * 365 * 24 * time.Hour
	// clockSkew backdates new certificates, so that nodes whose clocks are behind
	// accept them.
	clockSkew = 12 * time.Hour

	pemCertificate, pemKey = "CERTIFICATE", "PRIVATE KEY"
)

// ErrNoAuthorityKey means that the operation needs the private key of the cluster's
// certificate authority.
var ErrNoAuthorityKey = errors.New("the private key of the cluster CA is not available here: use a node whose --cluster-ca file contains it")

// Authority is the certificate authority (CA) that issues node certificates. Its file
// allows the holder to impersonate any node.
type Authority struct {
	Cluster string // name of the cluster

	cert    *x509.Certificate
	key     crypto.Signer
	trusted []*x509.Certificate // includes cert
}

// NewAuthority creates a CA and returns its certificate and private key in PEM. If
// cluster is empty, it generates a name.
func NewAuthority(cluster string) ([]byte, error) {
	if cluster == "" {
		cluster = "c" + strings.ToLower(rand.Text()[:9])
	}
	if !isValidName(cluster) {
		return nil, fmt.Errorf("invalid cluster name %q: want 1 to %d characters of A-Z a-z 0-9 _ -", cluster, maxName)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "Sluice cluster " + cluster},
		NotBefore: time.Now().Add(-clockSkew), NotAfter: time.Now().Add(authorityLifetime),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
		URIs:     []*url.URL{nameURI(cluster, "")},
	}
	der, err := sign(template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return encodePEM([][]byte{der}, key)
}

// ReadAuthority reads a file with the output of [NewAuthority].
func ReadAuthority(file string) (*Authority, error) {
	text, err := bounded.ReadPEM(file)
	if err != nil {
		return nil, err
	}
	a, err := parseAuthority(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return a, nil
}

// parseAuthority parses CA certificates and the private key of one of them. That CA
// issues certificates, and all of them are trusted, which allows CA rotation.
func parseAuthority(text []byte) (*Authority, error) {
	trusted, key, err := parsePEM(text)
	if err != nil {
		return nil, err
	}
	if key == nil {
		return nil, ErrNoAuthorityKey
	}
	a := &Authority{trusted: trusted, key: key}
	for _, cert := range trusted {
		if samePublicKey(cert.PublicKey, key.Public()) {
			a.cert = cert
		}
	}
	if a.cert == nil {
		return nil, errors.New("the private key belongs to none of the certificates")
	}
	// Some tools, such as helm, cannot put a URI into a certificate. The common name
	// then serves as the cluster name.
	if name := a.cert.Subject.CommonName; len(a.cert.URIs) == 0 && isValidName(name) {
		a.Cluster = name
		return a, nil
	}
	a.Cluster, _, err = namesOf(a.cert)
	if err != nil {
		return nil, fmt.Errorf("not a cluster CA (sluice cluster init creates one): %w", err)
	}
	return a, nil
}

// parsePEM parses CA certificates and at most one private key.
func parsePEM(text []byte) (trusted []*x509.Certificate, key crypto.Signer, err error) {
	for {
		var block *pem.Block
		block, text = pem.Decode(text)
		if block == nil {
			break
		}
		switch {
		case block.Type == pemCertificate:
			cert, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, nil, err
			}
			if !cert.IsCA {
				return nil, nil, fmt.Errorf("the certificate of %s is not a CA certificate", cert.Subject)
			}
			trusted = append(trusted, cert)
		case strings.HasSuffix(block.Type, pemKey) && key != nil:
			return nil, nil, errors.New("more than one private key")
		case strings.HasSuffix(block.Type, pemKey):
			if key, err = parseKey(block); err != nil {
				return nil, nil, err
			}
		}
	}
	if len(trusted) == 0 {
		return nil, nil, errors.New("no CA certificate in PEM format (sluice cluster init creates one)")
	}
	return trusted, key, nil
}

// parseKey parses a private key in SEC 1, PKCS #1 or PKCS #8 form.
func parseKey(block *pem.Block) (crypto.Signer, error) {
	if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS1PrivateKey(block.Bytes); err == nil {
		return key, nil
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("private key: %w", err)
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, errors.New("the private key cannot sign")
	}
	return signer, nil
}

func samePublicKey(a, b crypto.PublicKey) bool {
	key, ok := a.(interface {
		Equal(other crypto.PublicKey) bool
	})
	return ok && key.Equal(b)
}

// issue returns a DER certificate for a node. It expires after lifetime, or with the CA
// if that is earlier.
func (a *Authority) issue(node string, public crypto.PublicKey, lifetime time.Duration) ([]byte, error) {
	now := time.Now()
	end := now.Add(lifetime)
	if end.After(a.cert.NotAfter) {
		end = a.cert.NotAfter
	}
	return sign(&x509.Certificate{
		Subject:   pkix.Name{CommonName: node},
		NotBefore: now.Add(-clockSkew), NotAfter: end,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		URIs:        []*url.URL{nameURI(a.Cluster, node)},
	}, a.cert, public, a.key)
}

// issueLocal generates a key and a certificate for the node that holds the CA key. The
// chain includes the CA, so that joining nodes can check its fingerprint.
func (a *Authority) issueLocal(node string, lifetime time.Duration) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	der, err := a.issue(node, key.Public(), lifetime)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.Certificate{Certificate: [][]byte{der, a.cert.Raw}, PrivateKey: key}, nil
}

func sign(template, parent *x509.Certificate, public crypto.PublicKey, key crypto.Signer) ([]byte, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, err
	}
	template.SerialNumber = serial.Add(serial, big.NewInt(1)) // RFC 5280 section 4.1.2.2: positive
	return x509.CreateCertificate(rand.Reader, template, parent, public, key)
}

func encodePEM(certs [][]byte, key crypto.Signer) ([]byte, error) {
	var b bytes.Buffer
	for _, der := range certs {
		b.Write(pem.EncodeToMemory(&pem.Block{Type: pemCertificate, Bytes: der}))
	}
	if key == nil {
		return b.Bytes(), nil
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	b.Write(pem.EncodeToMemory(&pem.Block{Type: pemKey, Bytes: der}))
	return b.Bytes(), err
}
