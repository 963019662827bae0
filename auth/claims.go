package auth

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/golang-jwt/jwt/v5"
)

// Claims holds the claims of a JWT.
type Claims struct {
	Issuer   string    // iss
	Audience []string  // aud
	ID       string    // jti
	Identity string    // sub
	Name     string    // name
	Rooms    []Pattern // rooms
	Can      []Grant   // can
	Issued   time.Time // iat
	Expires  time.Time // exp
	// Lineage records which credential a room token derives from. It is opaque to
	// this package, and has no meaning in the tokens of other issuers.
	Lineage json.RawMessage
}

// Limits on claims.
const (
	maxIdentity = 128 // bytes of sub, jti and name
	maxRooms    = 64
	maxAudience = 16
)

// wireClaims is the JSON form of Claims. A list with one element may be written as that
// element.
type wireClaims struct {
	jwt.RegisteredClaims
	Name    string           `json:"name,omitempty"`
	Rooms   jwt.ClaimStrings `json:"rooms,omitempty"`
	Can     jwt.ClaimStrings `json:"can,omitempty"`
	Lineage json.RawMessage  `json:"lineage,omitempty"`
}

// truncateName cuts a display name to maxIdentity bytes, at the end of a character.
// Users choose their names at the provider, so a long one must not lock them out.
func truncateName(name string) string {
	if len(name) <= maxIdentity {
		return name
	}
	return strings.ToValidUTF8(name[:maxIdentity], "")
}

// check returns an error if a claim is malformed or exceeds a limit.
func (c *Claims) check() error {
	if len(c.Rooms) > maxRooms {
		return fmt.Errorf("rooms has more than %d entries", maxRooms)
	}
	if len(c.Audience) > maxAudience {
		return fmt.Errorf("aud has more than %d entries", maxAudience)
	}
	for _, p := range c.Rooms {
		if !p.Valid() {
			return errors.New("rooms has an entry that is neither a room name nor a prefix followed by *")
		}
	}
	for _, g := range c.Can {
		if !g.isValid() {
			return errors.New("can has an entry other than publish, subscribe, record, moderate, admin, call and all")
		}
	}
	for _, claim := range []struct{ name, text string }{{"sub", c.Identity}, {"name", c.Name}, {"jti", c.ID}} {
		if len(claim.text) > maxIdentity || strings.ContainsFunc(claim.text, unicode.IsControl) {
			return fmt.Errorf("%s is longer than %d bytes or has control characters", claim.name, maxIdentity)
		}
	}
	return nil
}

// Grants returns the grants of these claims without validating them. The caller must
// have established that they are authentic.
func (c *Claims) Grants() Grants { return c.grants("") }

// grants returns the grants of the claims. fallback is the token ID if there is no jti.
func (c *Claims) grants(fallback string) Grants {
	g := Grants{Identity: c.Identity, Name: c.Name, TokenID: c.ID, Issued: c.Issued, Expires: c.Expires, Lineage: c.Lineage}
	if g.TokenID == "" {
		g.TokenID = fallback
	}
	can := map[Grant]bool{}
	for _, grant := range c.Can {
		can[grant] = true
	}
	for _, rooms := range c.Rooms {
		g.rules = append(g.rules, rule{rooms: rooms, grants: can})
	}
	return g
}

func (c *Claims) wire() *wireClaims {
	w := &wireClaims{
		Name: c.Name, Lineage: c.Lineage,
		Issuer: c.Issuer, Subject: c.Identity, ID: c.ID, Audience: c.Audience,
		IssuedAt: jwt.NewNumericDate(c.Issued), ExpiresAt: jwt.NewNumericDate(c.Expires),
	}
	for _, rooms := range c.Rooms {
		w.Rooms = append(w.Rooms, string(rooms))
	}
	for _, grant := range c.Can {
		w.Can = append(w.Can, string(grant))
	}
	return w
}

func (w *wireClaims) claims() *Claims {
	c := &Claims{
		Issuer: w.Issuer, Audience: w.Audience, ID: w.ID, Identity: w.Subject, Name: w.Name,
		Issued: timeOf(w.IssuedAt), Expires: timeOf(w.ExpiresAt), Lineage: w.Lineage,
	}
	for _, rooms := range w.Rooms {
		c.Rooms = append(c.Rooms, Pattern(rooms))
	}
	for _, grant := range w.Can {
		c.Can = append(c.Can, Grant(grant))
	}
	return c
}

func timeOf(d *jwt.NumericDate) time.Time {
	if d == nil {
		return time.Time{}
	}
	return d.UTC()
}

// Policy holds the requirements on a JWT other than its signature.
type Policy struct {
	Issuer   string        // required iss; empty accepts any
	Audience string        // required entry of aud; empty accepts any
	MaxLife  time.Duration // limit from iat, or from now without it, to exp; 0 selects DefaultMaxLife
	Mapping  *Mapping      // nil uses the claims can, rooms and aud
}

// DefaultMaxLife is the longest lifetime of a token if the policy sets none.
const DefaultMaxLife = 24 * time.Hour

// maxClockSkew is how far the issuer's clock may be ahead of ours. It does not apply to
// exp: sessions end when their token expires, so a token accepted after exp would be
// useless.
const maxClockSkew = 30 * time.Second

// validate checks the claims of a token with a verified signature and returns its
// grants.
func (p *Policy) validate(w *wireClaims, fallback string) (Grants, error) {
	c, now := w.claims(), time.Now()
	if err := c.check(); err != nil {
		return Grants{}, refuse(err.Error())
	}
	from, maxLifetime := c.Issued, p.MaxLife
	if from.IsZero() {
		from = now
	}
	if maxLifetime == 0 {
		maxLifetime = DefaultMaxLife
	}
	switch {
	case c.Expires.IsZero():
		return Grants{}, refuse("exp is missing")
	case p.Issuer != "" && c.Issuer != p.Issuer:
		return Grants{}, refuse("iss does not match --auth-issuer")
	case p.Audience != "" && !slices.Contains(c.Audience, p.Audience):
		return Grants{}, refuse(p.Mapping.audienceNames() + " is missing or does not contain --auth-audience")
	case !now.Before(c.Expires):
		return Grants{}, ErrExpired
	case timeOf(w.NotBefore).After(now.Add(maxClockSkew)), c.Issued.After(now.Add(maxClockSkew)):
		return Grants{}, ErrNotYet
	case c.Expires.Sub(from) > maxLifetime:
		return Grants{}, refuse("exp is more than " + maxLifetime.String() + " after iat (--auth-max-lifetime)")
	}
	return c.grants(fallback), nil
}
