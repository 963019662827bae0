package gateway

import (
	"errors"
	"net/url"
	"path"
	"regexp"
	"strings"
)

// Patterns for the host and path of key sets with which a provider signs the tokens of
// all its customers.
var (
	// Firebase and Microsoft Entra name the customer in both iss and aud.
	sharedKeySet = regexp.MustCompile(`^(www\.googleapis\.com/.*/securetoken@system\.gserviceaccount\.com$|` +
		`(login\.microsoftonline\.(com|us)|login\.microsoft\.com|(login|sts)\.windows\.net)/)`)
	// Google and Apple sign-in use the same iss for all customers.
	sharedIssuerKeySet = regexp.MustCompile(`^(www\.googleapis\.com/oauth2/v\d/certs|appleid\.apple\.com/auth/keys)$`)
)

// checkSharedKeySet rejects a well-known shared key set unless a claim ties tokens to
// one customer.
func (c *Config) checkSharedKeySet() error {
	u, err := url.Parse(c.AuthJWKS)
	if err != nil || c.AuthAudience != "" && len(c.AuthAudienceClaim) == 0 { // another customer may control a mapped claim
		return nil //nolint:nilerr // checkURL reports it
	}
	name := strings.ToLower(strings.TrimSuffix(u.Hostname(), ".") + path.Clean("/"+u.Path))
	if sharedIssuerKeySet.MatchString(name) || c.AuthIssuer == "" && sharedKeySet.MatchString(name) {
		return errors.New("auth-jwks: this key set also signs the tokens of the provider's other customers: set --auth-issuer and --auth-audience, without --auth-audience-claim")
	}
	return nil
}
