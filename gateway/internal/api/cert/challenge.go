package cert

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/crypto/acme"
)

// challengeCertificate returns the certificate for a TLS-ALPN-01 challenge (RFC 8737).
// Any node can create it.
func (k *Keeper) challengeCertificate(domain string) (*tls.Certificate, error) {
	if !slices.Contains(k.cfg.Domains, domain) {
		return nil, fmt.Errorf("%q: %w", domain, ErrNone)
	}
	token, key := k.get(kindToken, domain), k.accountKey()
	if token == nil || key == nil {
		return nil, fmt.Errorf("no challenge is pending for %q", domain)
	}
	c, err := (&acme.Client{Key: key}).TLSALPN01ChallengeCert(string(token), domain)
	return &c, err
}

const challengePath = "/.well-known/acme-challenge/"

// Handler answers HTTP-01 challenges (RFC 8555 section 8.3) and passes all other
// requests to next. It answers for any well-formed token, because the response reveals
// only the thumbprint of the account key.
func (k *Keeper) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, found := strings.CutPrefix(r.URL.Path, challengePath)
		key := k.accountKey()
		if !found || r.Method != http.MethodGet || !isValidToken(token) || key == nil {
			next.ServeHTTP(w, r)
			return
		}
		answer, err := (&acme.Client{Key: key}).HTTP01ChallengeResponse(token)
		if err != nil {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		_, _ = io.WriteString(w, answer) //nolint:gosec // isValidToken allows only base64url; the CA retries after a write error
	})
}

// isValidToken reports whether token is base64url, as RFC 8555 requires. That also
// keeps markup out of the response.
func isValidToken(token string) bool {
	return len(token) > 0 && len(token) <= 128 && strings.Trim(token, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-") == ""
}

// checkDomain returns an error unless domain is a lower-case DNS host name.
func checkDomain(domain string) error {
	switch {
	case net.ParseIP(domain) != nil:
		return fmt.Errorf("%s is an address: certificates are for names", domain)
	case strings.HasPrefix(domain, "*."):
		return fmt.Errorf("%s: a wildcard needs a DNS challenge: list the hosts, or get a certificate elsewhere and set --tls-cert", domain)
	case domain == "" || len(domain) > 200 || strings.ToLower(domain) != domain:
		return errors.New("want host names in lower case, such as media.example.org")
	}
	for label := range strings.SplitSeq(domain, ".") {
		if label == "" || len(label) > 63 || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" || label[0] == '-' || label[len(label)-1] == '-' {
			return fmt.Errorf("%q is not a host name", domain)
		}
	}
	return nil
}
