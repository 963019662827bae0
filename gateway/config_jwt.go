package gateway

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/auth"
)

// Limits of the JWT settings.
const (
	minTokenLifetime, maxTokenLifetime = time.Minute, 366 * 24 * time.Hour
	maxClaimSources                    = 8  // of each setting
	maxDefaultRooms                    = 64 // as in a token
)

// jwtPolicy returns the requirements that a JWT must meet besides a valid signature.
func (c *Config) jwtPolicy() auth.Policy {
	return auth.Policy{Issuer: c.AuthIssuer, Audience: c.AuthAudience, MaxLife: c.AuthMaxLifetime, Mapping: &auth.Mapping{
		Grants:       trimAll[auth.ClaimSource](c.AuthGrantsClaim),
		Rooms:        trimAll[auth.ClaimSource](c.AuthRoomsClaim),
		Audience:     trimAll[auth.ClaimSource](c.AuthAudienceClaim),
		DefaultRooms: trimAll[auth.Pattern](c.AuthDefaultRooms),
	}}
}

func trimAll[T ~string](list []string) (out []T) {
	for _, text := range list {
		out = append(out, T(strings.TrimSpace(text)))
	}
	return out
}

// checkJWTPolicy validates the claim mapping and the lifetime.
func (c *Config) checkJWTPolicy() error {
	var errs []error
	m := c.jwtPolicy().Mapping
	for _, s := range []struct {
		name    string
		sources []auth.ClaimSource
	}{{"auth-grants-claim", m.Grants}, {"auth-rooms-claim", m.Rooms}, {"auth-audience-claim", m.Audience}} {
		if i := slices.IndexFunc(s.sources, func(source auth.ClaimSource) bool { return !source.Valid() }); i >= 0 {
			errs = append(errs, fmt.Errorf("%s: %q is not CLAIM or CLAIM=PREFIX of at most 256 bytes; separate claims with commas", s.name, s.sources[i]))
		}
		if len(s.sources) > maxClaimSources {
			errs = append(errs, fmt.Errorf("%s: more than %d claims", s.name, maxClaimSources))
		}
	}
	if i := slices.IndexFunc(m.DefaultRooms, func(p auth.Pattern) bool { return !p.Valid() }); i >= 0 {
		errs = append(errs, fmt.Errorf("auth-default-rooms: %q is not a room name or a prefix followed by *", m.DefaultRooms[i]))
	}
	if len(m.DefaultRooms) > maxDefaultRooms {
		errs = append(errs, fmt.Errorf("auth-default-rooms: more than %d patterns", maxDefaultRooms))
	}
	if len(m.Audience) > 0 && c.AuthAudience == "" {
		errs = append(errs, errors.New("auth-audience-claim: set auth-audience to the value that the claim must have"))
	}
	if c.AuthKeyFile == "" && c.AuthJWKS == "" && len(m.Grants)+len(m.Rooms)+len(m.DefaultRooms) > 0 {
		errs = append(errs, errors.New("auth-grants-claim, auth-rooms-claim, auth-default-rooms: require auth-key-file or auth-jwks"))
	}
	if d := c.AuthMaxLifetime; d != 0 && (d < minTokenLifetime || d > maxTokenLifetime) {
		errs = append(errs, errors.New("auth-max-lifetime: want 1m to 8784h (366 days)"))
	}
	return errors.Join(errs...)
}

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
