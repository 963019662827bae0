package link

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	joinTimeout       = time.Minute            // limits the wait for a member to issue a certificate
	joinRetryInterval = 500 * time.Millisecond // between passes over all members
	// joinedCertLifetime applies to certificates issued to joining nodes. A node that
	// is offline for longer needs a new token.
	joinedCertLifetime = 30 * 24 * time.Hour

	maxJoinMessageSize = 64 << 10 // bytes in a request or response
)

// joinRequest requests a certificate. The first request carries a token; renewals
// authenticate with the previous certificate instead.
type joinRequest struct {
	Node    string `json:"node"`
	Token   string `json:"token,omitempty"`
	Request []byte `json:"request"` // PKCS #10
}

// joinResponse holds a certificate or the reason for a refusal.
type joinResponse struct {
	Certificate []byte   `json:"certificate,omitempty"`
	Trusted     [][]byte `json:"trusted,omitempty"` // the cluster's CA certificates
	Refused     string   `json:"refused,omitempty"`
	Elsewhere   bool     `json:"elsewhere,omitempty"` // this member has no CA key; try another
}

func (c *IdentityConfig) storedPath() string { return filepath.Join(c.Dir, "cluster-identity.pem") }

// loadStored loads the certificate that a member issued earlier.
func (c *IdentityConfig) loadStored() (*credentials, error) {
	text, err := bounded.ReadFile(c.storedPath(), bounded.MaxList)
	if err != nil {
		return nil, err
	}
	cert, err := tls.X509KeyPair(text, text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.storedPath(), err)
	}
	var trusted []*x509.Certificate
	for _, der := range cert.Certificate[1:] {
		authority, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.storedPath(), err)
		}
		trusted = append(trusted, authority)
	}
	loaded, err := newCredentials(c.Node, cert, trusted)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.storedPath(), err)
	}
	issued := loaded.cert.Leaf.NotBefore.Add(clockSkew)
	loaded.renewAt = issued.Add(loaded.cert.Leaf.NotAfter.Sub(issued) / 3)
	return loaded, nil
}

// enroll obtains the first certificate, unless a valid one is stored.
func (c *IdentityConfig) enroll() error {
	stored, storedErr := c.loadStored()
	text, t, err := c.loadToken()
	matchesToken := func(cert *x509.Certificate) bool { return bytes.Equal(fingerprint(cert.Raw), t.Fingerprint) }
	if storedErr == nil && (err != nil || slices.ContainsFunc(stored.trusted, matchesToken)) {
		return nil // the token is no longer needed
	}
	if err != nil {
		return err
	}
	wait := c.wait
	if wait == 0 {
		wait = joinTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), wait) //nolint:forbidigo // node startup has no context
	defer cancel()
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{alpnJoin},
		InsecureSkipVerify: true, //nolint:gosec // verified against the CA fingerprint in the token
		VerifyConnection:   t.check,
	}
	for {
		err := c.requestCertificate(ctx, c.Join, config, text)
		if err == nil {
			return nil
		}
		if errors.Is(err, ErrToken) || errors.Is(err, ErrOtherAuthority) { // retrying cannot succeed
			return fmt.Errorf("cluster-token-file: %w", err)
		}
		c.Log.Warn("waiting for a member to issue a certificate", "err", err)
		if retry.Sleep(ctx, joinRetryInterval) != nil {
			return fmt.Errorf("no member issued a certificate: %w", err)
		}
	}
}

func (c *IdentityConfig) loadToken() (text string, t token, err error) {
	if text, err = bounded.ReadToken(c.TokenFile); err != nil {
		return "", t, fmt.Errorf("cluster-token-file: %w", err)
	}
	if t, _, _, err = parseToken(text); err != nil {
		return "", t, fmt.Errorf("cluster-token-file: %s: %w", c.TokenFile, err)
	}
	return text, t, nil
}

// check verifies that the peer's certificate chains to the CA that the token names.
func (t *token) check(state tls.ConnectionState) error {
	for _, cert := range state.PeerCertificates[1:] {
		if bytes.Equal(fingerprint(cert.Raw), t.Fingerprint) {
			trusted := &credentials{cluster: t.Cluster, roots: x509.NewCertPool()}
			trusted.roots.AddCert(cert)
			return trusted.check(state.PeerCertificates, "")
		}
	}
	return fmt.Errorf("the token is for cluster %s, but the contacted node does not belong to it: %w", t.Cluster, ErrOtherAuthority)
}

// requestCertificate tries every address of every member until one issues a
// certificate, and stores that certificate.
func (c *IdentityConfig) requestCertificate(ctx context.Context, members []string, config *tls.Config, token string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		return err
	}
	req := joinRequest{Node: c.Node, Token: token, Request: csr}
	var errs []error
	for _, address := range c.addresses(ctx, members) {
		res, err := sendJoinRequest(ctx, address, config, req)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", address, err))
			continue
		}
		text, err := encodePEM(append([][]byte{res.Certificate}, res.Trusted...), key)
		if err != nil {
			return err
		}
		return writeSecret(c.storedPath(), text)
	}
	return errors.Join(errs...)
}

// addresses resolves the members to all their addresses, because only some of the nodes
// behind a name may have the CA key.
func (c *IdentityConfig) addresses(ctx context.Context, members []string) []string {
	var all []string
	for _, member := range members {
		host, port, err := net.SplitHostPort(member)
		if err != nil {
			all = append(all, member) // the dial will report the error
			continue
		}
		found, err := net.DefaultResolver.LookupHost(ctx, host)
		if err != nil {
			found = []string{host} // the dial will report the error
		}
		for _, ip := range found {
			all = append(all, net.JoinHostPort(ip, port))
		}
	}
	return all
}

func sendJoinRequest(ctx context.Context, address string, config *tls.Config, req joinRequest) (*joinResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	dialer := tls.Dialer{Config: config}
	c, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }() // the exchange is over
	if deadline, ok := ctx.Deadline(); ok {
		if err := c.SetDeadline(deadline); err != nil {
			return nil, err
		}
	}
	if err := json.NewEncoder(c).Encode(req); err != nil {
		return nil, err
	}
	var res joinResponse
	if err := json.NewDecoder(io.LimitReader(c, maxJoinMessageSize)).Decode(&res); err != nil {
		return nil, fmt.Errorf("no response: %w", err)
	}
	switch {
	case res.Elsewhere:
		return nil, errors.New(res.Refused)
	case res.Refused != "":
		return nil, fmt.Errorf("%w: %s", ErrToken, res.Refused)
	}
	return &res, nil
}

// writeSecret atomically writes a file with mode 0600.
func writeSecret(path string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return atomicfile.WriteFile(path, text)
}
