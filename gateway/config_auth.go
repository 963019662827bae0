package gateway

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
)

// authenticates reports whether any source of authentication is configured.
func (c *Config) authenticates() bool {
	return c.AuthTokenFile != "" || c.AuthKeyFile != "" || c.AuthJWKS != "" || c.AuthWebhook != ""
}

// accessPolicy returns the settings that combine with those of a room.
func (c *Config) accessPolicy() access.Policy {
	return access.Policy{
		MemberProof: c.MemberProof, MaxPublications: c.MaxPublications, MaxViewers: c.MaxViewers, MaxRooms: c.MaxRooms,
		AnonymousPerAddress: c.PublicViewersPerAddress, PublicRooms: trimAll[auth.Pattern](c.PublicRooms), TokenLifetime: c.AuthMaxLifetime,
	}
}

// checkAccess validates the settings for JWTs, public rooms, members and origins.
func (c *Config) checkAccess() error {
	errs := []error{c.checkJWTPolicy()}
	for _, rooms := range c.accessPolicy().PublicRooms {
		if !rooms.Valid() {
			errs = append(errs, fmt.Errorf("public-rooms: %q is not a room name or a prefix followed by *", rooms))
		}
	}
	for _, origin := range c.CORSOrigins {
		if origin != "*" && (api.OriginOf(origin) == "" || strings.Contains(origin, "*")) {
			errs = append(errs, fmt.Errorf("cors-origins: %q is not an origin such as https://example.org, or *", origin))
		}
	}
	if !access.ValidProof(c.MemberProof) {
		errs = append(errs, errors.New("member-proof: want token or name"))
	}
	if c.PublicViewersPerAddress < 0 {
		errs = append(errs, errors.New("public-viewers-per-address: must not be negative"))
	}
	return errors.Join(errs...)
}
