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

// sharedIssuerKeySet matches the host and path of the key sets of Google and Apple sign-in, whose
// tokens have the same iss for all customers.
var sharedIssuerKeySet = regexp.MustCompile(`^(www\.googleapis\.com/oauth2/v\d/certs|appleid\.apple\.com/auth/keys)$`)

// checkKeySet requires the claims that tie a key set's tokens to this node (RFC 8725 sections 3.8 and 3.9).
func (c *Config) checkKeySet() error {
	if err := checkURL(c.AuthJWKS); err != nil || c.AuthJWKS == "" {
		return err
	}
	if c.AuthIssuer == "" || c.AuthAudience == "" {
		return errors.New("a key set may also sign the tokens of other applications and tenants: set both --auth-issuer and --auth-audience")
	}
	u, _ := url.Parse(c.AuthJWKS) // checkURL has parsed it
	name := strings.ToLower(strings.TrimSuffix(u.Hostname(), ".") + path.Clean("/"+u.Path))
	if len(c.AuthAudienceClaim) > 0 && sharedIssuerKeySet.MatchString(name) {
		return errors.New("the provider's other customers have the same issuer, and may control other claims than aud: remove --auth-audience-claim")
	}
	return nil
}
