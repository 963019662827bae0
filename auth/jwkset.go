package auth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/go-jose/go-jose/v4"
)

// Limits on a JSON Web Key Set.
const (
	maxJWKSet  = 256 << 10 // bytes
	maxSetKeys = 50
)

// jwk is a key of a set, with its key ID, which may be empty.
type jwk struct {
	kid string
	key
}

// jwkUse holds the parameters that decide whether a key is parsed at all (RFC 7517
// section 4).
type jwkUse struct {
	Kty  string   `json:"kty"`
	Use  string   `json:"use"`
	Ops  []string `json:"key_ops"`
	Alg  string   `json:"alg"`
	Kid  string   `json:"kid"`
	D, K string
}

// isPublicSigningKey reports whether the key is public and meant for verifying
// signatures.
func (u *jwkUse) isPublicSigningKey() bool {
	return u.Kty != "oct" && u.D == "" && u.K == "" &&
		(u.Use == "" || u.Use == "sig") &&
		(len(u.Ops) == 0 || slices.Contains(u.Ops, "verify")) &&
		len(u.Kid) <= maxKeyID
}

// parseJWKSet returns the signature keys of a set that have a supported type. It
// ignores other keys, as RFC 7517 section 5 recommends, because a set may serve other
// purposes too. It returns an error if no key is usable.
func parseJWKSet(body []byte) ([]jwk, error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(body, &set); err != nil {
		return nil, errors.New("this is not a JSON Web Key Set")
	}
	if len(set.Keys) > maxSetKeys {
		return nil, fmt.Errorf("the set has %d keys, more than %d", len(set.Keys), maxSetKeys)
	}
	var keys []jwk
	for _, raw := range set.Keys {
		if k, ok := parseJWK(raw); ok {
			keys = append(keys, k)
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("the set has %d keys, and none is a public RSA, ECDSA or Ed25519 key for signatures", len(set.Keys))
	}
	return keys, nil
}

func parseJWK(raw []byte) (jwk, bool) {
	var use jwkUse
	if json.Unmarshal(raw, &use) != nil || !use.isPublicSigningKey() {
		return jwk{}, false
	}
	var parsed jose.JSONWebKey
	if parsed.UnmarshalJSON(raw) != nil || !parsed.Valid() {
		return jwk{}, false
	}
	k, err := setKey(parsed.Key, use.Alg)
	if err != nil || use.Alg != "" && use.Alg != k.alg {
		return jwk{}, false
	}
	return jwk{kid: use.Kid, key: k}, true
}

// setKey returns a key of a set with its algorithm: the stated one for RSA, and
// otherwise the one that the key's type and curve imply.
func setKey(public any, stated string) (key, error) {
	if p, ok := public.(*ecdsa.PublicKey); ok {
		switch p.Curve {
		case elliptic.P384():
			return newKey(es384, p), nil
		case elliptic.P521():
			return newKey(es512, p), nil
		}
	}
	k, err := publicKey(public)
	if k.alg == rs256 && slices.Contains(rsaAlgorithms, stated) {
		k.alg = stated
	}
	return k, err
}
