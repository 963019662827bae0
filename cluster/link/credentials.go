package link

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

// Reasons for rejecting a peer's certificate.
var (
	ErrOtherCluster   = errors.New("the certificate belongs to another cluster")
	ErrOtherAuthority = errors.New("the certificate is signed by an untrusted CA: all nodes of a cluster need the same --cluster-ca")
	ErrExpired        = errors.New("the certificate is expired or not yet valid: renew it or correct the clock")
	errNoCertificate  = errors.New("no certificate was presented")
)

// credentials is a snapshot of a node's certificate and trusted CAs.
type credentials struct {
	cluster string
	cert    tls.Certificate
	trusted []*x509.Certificate
	roots   *x509.CertPool
	renewAt time.Time // when to renew the certificate; zero if it is managed externally

	// issuer signs certificates for joining nodes, valid for issuedLifetime. It is nil
	// without the CA key.
	issuer         *Authority
	issuedLifetime time.Duration
}

// newCredentials verifies that cert belongs to node and chains to one of the trusted
// CAs, and returns the credentials.
func newCredentials(node string, cert tls.Certificate, trusted []*x509.Certificate) (*credentials, error) {
	c := &credentials{cert: cert, trusted: trusted, roots: x509.NewCertPool()}
	for _, authority := range trusted {
		c.roots.AddCert(authority)
	}
	chain := make([]*x509.Certificate, len(cert.Certificate))
	for i, der := range cert.Certificate {
		var err error
		chain[i], err = x509.ParseCertificate(der)
		if err != nil {
			return nil, err
		}
	}
	if len(chain) == 0 {
		return nil, errNoCertificate
	}
	c.cert.Leaf = chain[0]
	cluster, owner, err := namesOf(chain[0])
	if err != nil {
		return nil, err
	}
	if owner != node {
		return nil, fmt.Errorf("the certificate is for node %q, but this is node %q: set --node, or get one for this node", owner, node)
	}
	c.cluster = cluster
	return c, c.check(chain, node)
}

// check verifies a certificate chain and that it belongs to the node want. An empty
// want accepts any node of the cluster.
func (c *credentials) check(chain []*x509.Certificate, want string) error {
	if len(chain) == 0 {
		return errNoCertificate
	}
	intermediates := x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	// The URI in the certificate defines its purpose, so any extended key usage is
	// accepted.
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: c.roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	var invalid x509.CertificateInvalidError
	var unknown x509.UnknownAuthorityError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Errorf("%w (valid from %s to %s)", ErrExpired, chain[0].NotBefore.Format(time.RFC3339), chain[0].NotAfter.Format(time.RFC3339))
	case errors.As(err, &unknown):
		return ErrOtherAuthority
	case err != nil:
		return err
	}
	cluster, node, err := namesOf(chain[0])
	switch {
	case err != nil:
		return err
	case cluster != c.cluster:
		return fmt.Errorf("%w: %s, not %s", ErrOtherCluster, cluster, c.cluster)
	case node == "":
		return errNoName
	case want != "" && node != want:
		return fmt.Errorf("%w: %s, not %s", ErrWrongNode, node, want)
	}
	return nil
}
