package auth

import (
	"context"
	"crypto"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// Keys verifies JWTs with the keys of one file, and signs them if the file holds a
// secret or a private key. It is immutable.
type Keys struct {
	keys    []key
	policy  Policy
	warning string
}

// key is a key for exactly one signature algorithm.
type key struct {
	alg         string
	public      crypto.PublicKey // []byte for an HMAC secret
	signer      any              // the signing key; nil if the key only verifies
	fingerprint string           // the same for a private key and its public key; "" for a key of an Issuer
}

// WithPolicy returns a copy of k that uses p. The default policy only enforces
// DefaultMaxLife.
func (k *Keys) WithPolicy(p Policy) *Keys { return &Keys{keys: k.keys, policy: p, warning: k.warning} }

// Verify returns the grants of a JWT signed by one of the keys.
func (k *Keys) Verify(_ context.Context, token string) (Grants, error) {
	return verifyJWT(token, &k.policy, func(_, alg string) ([]key, error) {
		var matching []key
		for _, key := range k.keys {
			if key.alg == alg {
				matching = append(matching, key)
			}
		}
		return matching, nil
	})
}

// IsEmpty reports whether k verifies nothing, as nil and the zero Keys do.
func (k *Keys) IsEmpty() bool { return k == nil || len(k.keys) == 0 }

// CanMint reports whether there is a key to sign with.
func (k *Keys) CanMint() bool { return k.signing() != nil }

// HasPrivate reports whether k holds an asymmetric private key, which verification does
// not need.
func (k *Keys) HasPrivate() bool {
	return slices.ContainsFunc(k.keys, func(one key) bool { return one.signer != nil && one.alg != hs256 })
}

func (k *Keys) signing() *key {
	for i := range k.keys {
		if k.keys[i].signer != nil {
			return &k.keys[i]
		}
	}
	return nil
}

// ErrNoKey is returned when there is no key to sign with.
var ErrNoKey = errors.New("auth: no key to sign with: a secret or a private key is needed")

// Mint returns a signed token that Verify accepts. It fills in c.ID and c.Issued if
// they are not set.
func (k *Keys) Mint(c Claims) (string, error) {
	key := k.signing()
	if key == nil {
		return "", ErrNoKey
	}
	token, _, err := mint(c, &k.policy, key.alg, "", key.signer)
	return token, err
}

// mint signs c and returns the token and the grants that verifying it will yield.
func mint(c Claims, policy *Policy, alg, kid string, signer any) (string, Grants, error) {
	if c.Issued.IsZero() {
		c.Issued = time.Now()
	}
	// JWT times are whole seconds.
	c.Issued, c.Expires = c.Issued.UTC().Truncate(time.Second), c.Expires.UTC().Truncate(time.Second)
	if c.ID == "" {
		c.ID = rand.Text()
	}
	wire := c.wire()
	grants, err := policy.validate(wire, c.ID)
	if err != nil {
		return "", Grants{}, err
	}
	t := jwt.NewWithClaims(jwt.GetSigningMethod(alg), wire)
	if kid != "" {
		t.Header["kid"] = kid
	}
	token, err := t.SignedString(signer)
	if err != nil {
		return "", Grants{}, fmt.Errorf("auth: sign a token: %w", err)
	}
	if len(token) > maxTokenLength {
		return "", Grants{}, fmt.Errorf("auth: the token would be longer than %d bytes", maxTokenLength)
	}
	return token, grants, nil
}
