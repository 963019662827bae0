package auth

import (
	"context"
	"time"
)

// MaxRoomLife is the longest lifetime of a room token.
const MaxRoomLife = 12 * time.Hour

// ownIssuer is the iss of room tokens.
const ownIssuer = "sluice"

// Key is a secret that signs room tokens.
type Key struct {
	ID      string // kid
	Secret  []byte // at least 32 bytes
	Created time.Time
	Expires time.Time // when it stops signing and verifying; zero means never
}

// Issuer signs and verifies room tokens, which clients get by joining a room. Nodes
// with the same keys accept each other's tokens.
type Issuer struct {
	keys   func() []Key
	policy Policy
}

// NewIssuer returns an Issuer that calls keys on every use. The newest key signs and
// all keys verify, so tokens survive a key rotation.
func NewIssuer(keys func() []Key) *Issuer {
	return &Issuer{keys: keys, policy: Policy{Issuer: ownIssuer, MaxLife: MaxRoomLife}}
}

// Mint returns a signed token and its grants. It overwrites c.Issuer and limits
// c.Expires to the expiry of the signing key. It returns ErrNoKey if no key is usable.
func (i *Issuer) Mint(c Claims) (string, Grants, error) {
	k, ok := i.newest()
	if !ok {
		return "", Grants{}, ErrNoKey
	}
	c.Issuer = ownIssuer
	if !k.Expires.IsZero() && c.Expires.After(k.Expires) {
		c.Expires = k.Expires
	}
	return mint(c, &i.policy, hs256, k.ID, k.Secret)
}

// Verify returns the grants of a token from Mint.
func (i *Issuer) Verify(_ context.Context, token string) (Grants, error) {
	return verifyJWT(token, &i.policy, func(kid, alg string) ([]key, error) {
		if alg != hs256 {
			return nil, ErrInvalid
		}
		for _, k := range i.keys() {
			if k.ID == kid && k.usable(time.Now()) {
				return []key{{alg: hs256, public: k.Secret}}, nil
			}
		}
		return nil, ErrInvalid
	})
}

func (i *Issuer) newest() (newest Key, ok bool) {
	now := time.Now()
	for _, k := range i.keys() {
		if k.usable(now) && (!ok || k.Created.After(newest.Created)) {
			newest, ok = k, true
		}
	}
	return newest, ok
}

func (k *Key) usable(now time.Time) bool {
	return k.ID != "" && len(k.Secret) >= minSecret && (k.Expires.IsZero() || now.Before(k.Expires))
}
