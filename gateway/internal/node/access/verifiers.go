package access

import (
	"slices"
	"time"

	"github.com/sluicemedia/sluice/auth"
)

// A key file that is being saved may be read while it is incomplete. So a replaced key opens nothing
// new, but keeps its sessions and derived credentials for a while.
const (
	replacedKeyLife = 1500 * time.Millisecond
	// A shell empties a file before it starts the command that writes it.
	emptiedKeyLife = 30 * time.Second
)

// Verifiers verify the operator's root credentials. They are immutable once they are in use.
type Verifiers struct {
	All auth.Verifier // nil if authentication is off

	// These are parts of All, or nil.
	Static *auth.Tokens
	Keys   *auth.Keys
	KeySet *auth.JWKS

	replaced []replacedKeys
}

// replacedKeys are the earlier contents of one of the key files.
type replacedKeys struct {
	static *auth.Tokens
	keys   *auth.Keys
	until  time.Time
}

// Succeed makes v the successor of old, which may be nil, and returns v.
func (v *Verifiers) Succeed(old *Verifiers) *Verifiers {
	if old == nil {
		return v
	}
	until := time.Now().Add(replacedKeyLife)
	for _, r := range old.recent() {
		if !v.hasEmptied(r) && r.until.After(until) {
			r.until = until
		}
		v.replaced = append(v.replaced, r)
	}
	for _, r := range []replacedKeys{{static: old.Static, until: until}, {keys: old.Keys, until: until}} {
		if v.hasEmptied(r) {
			r.until = time.Now().Add(emptiedKeyLife)
		}
		v.replaced = append(v.replaced, r)
	}
	return v
}

// hasEmptied reports whether the file that had some keys has none in v.
func (v *Verifiers) hasEmptied(r replacedKeys) bool {
	if r.static != nil {
		return r.static.Len() > 0 && v.Static != nil && v.Static.Len() == 0
	}
	return !r.keys.IsEmpty() && v.Keys != nil && v.Keys.IsEmpty()
}

// recent returns the replaced keys that still count.
func (v *Verifiers) recent() (recent []replacedKeys) {
	now := time.Now()
	for _, r := range v.replaced {
		if now.Before(r.until) {
			recent = append(recent, r)
		}
	}
	return recent
}

// nextChange returns a channel that receives when replaced keys stop counting, or nil.
func (v *Verifiers) nextChange() <-chan time.Time {
	recent := v.recent()
	if len(recent) == 0 {
		return nil
	}
	first := slices.MinFunc(recent, func(a, b replacedKeys) int { return a.until.Compare(b.until) })
	return time.After(time.Until(first.until))
}

// staticKey returns the grants that a static key gives to its sessions and derived credentials.
func (v *Verifiers) staticKey(id string) (auth.Grants, bool) {
	grants, known := v.Static.Lookup(id)
	for _, r := range v.recent() {
		if earlier, had := r.static.Lookup(id); had {
			grants = earlier.Union(grants)
			known = true
		}
	}
	return grants, known
}

// trusts reports whether the key that verified a JWT still counts. It is true for other tokens.
func (v *Verifiers) trusts(s auth.Signer) bool {
	if s == (auth.Signer{}) || v.Keys.Trusts(s) || v.KeySet.Trusts(s) {
		return true
	}
	return slices.ContainsFunc(v.recent(), func(r replacedKeys) bool { return r.keys.Trusts(s) })
}
