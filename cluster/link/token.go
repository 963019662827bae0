package link

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

// ErrToken means that a join token is invalid or expired. Retrying does not help.
var ErrToken = errors.New("invalid join token: create a new one with sluice cluster token")

// token is the payload of a join token. It authorizes a node's first certificate and
// tells the new node which CA to trust.
type token struct {
	Cluster     string `json:"cluster"`
	Node        string `json:"node,omitempty"` // empty allows any name
	Fingerprint []byte `json:"ca"`             // SHA-256 of the CA certificate
	Expires     int64  `json:"exp"`            // Unix seconds
}

// Strict decoding gives each token a single encoding.
var tokenEncoding = base64.RawURLEncoding.Strict()

const (
	tokenPrefix = "sluice-join-1." //nolint:gosec // a public prefix, not a credential
	maxToken    = 2048
)

// Token creates a join token. Until it expires, its holder can obtain a certificate for
// node, or for any name if node is empty.
func (a *Authority) Token(node string, lifetime time.Duration) (text string, expires time.Time, err error) {
	if node != "" && !isValidName(node) {
		return "", time.Time{}, fmt.Errorf("invalid node name %q", node)
	}
	expires = time.Now().Add(lifetime).Truncate(time.Second)
	payload, err := json.Marshal(token{Cluster: a.Cluster, Node: node, Fingerprint: fingerprint(a.cert.Raw), Expires: expires.Unix()})
	if err != nil {
		return "", time.Time{}, err
	}
	signed := tokenPrefix + tokenEncoding.EncodeToString(payload)
	signature, err := signText(a.key, signed)
	if err != nil {
		return "", time.Time{}, err
	}
	return signed + "." + tokenEncoding.EncodeToString(signature), expires, nil
}

// Token creates a join token. It returns [ErrNoAuthorityKey] unless this node has the
// CA key.
func (id *Identity) Token(node string, lifetime time.Duration) (text string, expires time.Time, err error) {
	if id.plain() || id.credentials().issuer == nil {
		return "", time.Time{}, ErrNoAuthorityKey
	}
	return id.credentials().issuer.Token(node, lifetime)
}

// parseToken decodes a token without verifying it.
func parseToken(text string) (t token, signed string, signature []byte, err error) {
	invalid := func(reason string) (token, string, []byte, error) {
		return token{}, "", nil, fmt.Errorf("%w (%s)", ErrToken, reason)
	}
	if len(text) > maxToken {
		return invalid("too long")
	}
	dot := strings.LastIndexByte(text, '.')
	if !strings.HasPrefix(text, tokenPrefix) || dot < len(tokenPrefix) {
		return invalid("wrong format")
	}
	payload, err := tokenEncoding.DecodeString(text[len(tokenPrefix):dot])
	if err != nil {
		return invalid("damaged")
	}
	if signature, err = tokenEncoding.DecodeString(text[dot+1:]); err != nil {
		return invalid("damaged")
	}
	if err := json.Unmarshal(payload, &t); err != nil {
		return invalid("damaged")
	}
	if !isValidName(t.Cluster) || t.Node != "" && !isValidName(t.Node) || len(t.Fingerprint) != sha256.Size {
		return invalid("damaged")
	}
	return t, text[:dot], signature, nil
}

// verifyToken returns an error unless the token is valid and admits the named node.
func (a *Authority) verifyToken(text, node string) error {
	t, signed, signature, err := parseToken(text)
	if err != nil {
		return err
	}
	switch expires := time.Unix(t.Expires, 0); {
	case t.Cluster != a.Cluster:
		return fmt.Errorf("%w (it is for cluster %s, this is %s)", ErrToken, t.Cluster, a.Cluster)
	case a.cert.CheckSignature(signatureOf(a.key.Public()), []byte(signed), signature) != nil:
		return fmt.Errorf("%w (it was not signed by this cluster's CA)", ErrToken)
	case !time.Now().Before(expires):
		return fmt.Errorf("%w (it expired at %s)", ErrToken, expires.UTC().Format(time.RFC3339))
	case t.Node != "" && t.Node != node:
		return fmt.Errorf("%w (it is for node %s, not %s)", ErrToken, t.Node, node)
	}
	return nil
}

func fingerprint(der []byte) []byte {
	sum := sha256.Sum256(der)
	return sum[:]
}

// signText signs text in the form that x509.Certificate.CheckSignature verifies.
func signText(key crypto.Signer, text string) ([]byte, error) {
	if signatureOf(key.Public()) == x509.PureEd25519 {
		return key.Sign(rand.Reader, []byte(text), crypto.Hash(0))
	}
	return key.Sign(rand.Reader, fingerprint([]byte(text)), crypto.SHA256)
}

func signatureOf(public crypto.PublicKey) x509.SignatureAlgorithm {
	switch public.(type) {
	case ed25519.PublicKey:
		return x509.PureEd25519
	case *ecdsa.PublicKey:
		return x509.ECDSAWithSHA256
	case *rsa.PublicKey:
		return x509.SHA256WithRSA
	default:
		return x509.UnknownSignatureAlgorithm
	}
}
