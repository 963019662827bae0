package auth

import (
	"crypto"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/text"
)

// Signer records what a JWT was verified against, so that its sessions and derived credentials can
// end when its key is withdrawn. It is zero for other tokens. Its JSON is a wire format.
type Signer struct {
	Key      string `json:"key"`           // the fingerprint
	OfSet    bool   `json:"set,omitempty"` // the key is from a key set, not from a file
	Issuer   string `json:"iss,omitempty"` // as the policy required it
	Audience string `json:"aud,omitempty"` // likewise
}

// newKey returns a key that verifies alg. public is a []byte for an HMAC secret.
func newKey(alg string, public crypto.PublicKey) key {
	material, isSecret := public.([]byte)
	if !isSecret {
		material, _ = x509.MarshalPKIXPublicKey(public) // it supports every type that the callers accept
	}
	sum := sha256.Sum256(slices.Concat([]byte("sluice signing key\x00"), material))
	return key{alg: alg, public: public, fingerprint: hex.EncodeToString(sum[:8])}
}

// accepts reports whether the policy would still accept the signer's token. A requirement that was
// added later is assumed to be met, because the token's own claims are no longer known.
func (p *Policy) accepts(s Signer) bool {
	agree := func(required, met string) bool { return required == "" || met == "" || required == met }
	return agree(p.Issuer, s.Issuer) && agree(p.Audience, s.Audience)
}

// Trusts reports whether k would still verify the signer's token. Nil Keys trust nothing.
func (k *Keys) Trusts(s Signer) bool {
	return k != nil && k.policy.accepts(s) && slices.ContainsFunc(k.keys, func(one key) bool { return one.fingerprint == s.Key })
}

// Trusts is like Keys.Trusts. While the set cannot be fetched, it trusts every key that came from it.
func (j *JWKS) Trusts(s Signer) bool {
	if j == nil || !j.cfg.Policy.accepts(s) {
		return false
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.dropExpired()
	return j.has(s.Key) || s.OfSet && len(j.keys) == 0
}

// has reports whether the set has a key with the fingerprint. j.mu must be held.
func (j *JWKS) has(fingerprint string) bool {
	return slices.ContainsFunc(j.keys, func(k jwk) bool { return k.fingerprint == fingerprint })
}

// CheckSuccessor returns an error if a file that replaces that of k still has one of its secrets on a
// line, but next, which was parsed from it, would no longer verify with that secret. k may be nil.
func (k *Keys) CheckSuccessor(next *Keys, file []byte) error {
	if k == nil {
		return nil
	}
	plain, _ := text.Secret(file) // "" for a binary file
	lines := strings.Split(plain, "\n")
	for _, old := range k.keys {
		secret, _ := old.public.([]byte)
		isKept := old.alg == hs256 && slices.Contains(lines, string(secret))
		if isKept && !next.Trusts(Signer{Key: old.fingerprint}) {
			return fmt.Errorf("auth: a secret of the file would stop working: its other lines must be secrets of at least %d bytes too", minSecret)
		}
	}
	return nil
}
