package auth

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"io"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/text"
)

// Limits on a token file.
const (
	maxTokenLength = 4096   // bytes
	minTokenLength = 8      // bytes; shorter tokens are guessable
	maxLines       = 10_000 // comments included
	maxLineRooms   = 256    // patterns on one line
)

// Tokens is an immutable set of static tokens.
type Tokens struct {
	entries []entry        // the unquoted forms of quoted tokens come last
	byID    map[string]int // index in entries, by token ID
}

type entry struct {
	digest [sha256.Size]byte
	grants Grants
}

// ParseTokens parses a token file. Errors give the line number and never quote the
// line. A quoted token is one key that works both with and without the quotes.
func ParseTokens(r io.Reader) (*Tokens, error) {
	lines, err := text.ReadLines(r)
	if err != nil {
		return nil, fmt.Errorf("auth: %w", err)
	}
	t := &Tokens{byID: map[string]int{}}
	var tokens []string // by index in entries
	for n, line := range lines {
		if n > maxLines {
			return nil, fmt.Errorf("auth: the token file has more than %d lines", maxLines)
		}
		token, rules, name, err := parseTokenLine(line)
		if err != nil {
			return nil, fmt.Errorf("auth: line %d: %w", n, err)
		}
		id := tokenID(token)
		i, ok := t.byID[id]
		if !ok {
			i = len(t.entries)
			t.byID[id] = i
			tokens = append(tokens, token)
			t.entries = append(t.entries, entry{digest: sha256.Sum256([]byte(token)), grants: Grants{Identity: identity(token), TokenID: id}})
		}
		t.entries[i].grants.rules = append(t.entries[i].grants.rules, rules...)
		t.entries[i].grants.Name = cmp.Or(t.entries[i].grants.Name, name)
	}
	for i, token := range tokens {
		bare := text.Unquote(token)
		if _, listed := t.byID[tokenID(bare)]; !listed && checkStaticToken(bare) == nil {
			t.entries = append(t.entries, entry{digest: sha256.Sum256([]byte(bare)), grants: t.entries[i].grants})
		}
	}
	return t, nil
}

// Len returns the number of distinct tokens.
func (t *Tokens) Len() int { return len(t.byID) }

// Lookup returns the grants of the token with the given ID. A nil set has no tokens.
func (t *Tokens) Lookup(id string) (Grants, bool) {
	if t != nil {
		if i, ok := t.byID[id]; ok {
			return t.entries[i].grants, true
		}
	}
	return Grants{}, false
}

// Verify returns the grants of a token, or ErrInvalid. It compares the digests of all
// tokens in constant time, so its timing reveals nothing about them.
func (t *Tokens) Verify(_ context.Context, token string) (Grants, error) {
	digest, found := sha256.Sum256([]byte(token)), -1
	for i := range t.entries {
		equal := subtle.ConstantTimeCompare(digest[:], t.entries[i].digest[:])
		found = subtle.ConstantTimeSelect(equal, i, found)
	}
	if found < 0 {
		return Grants{}, ErrInvalid
	}
	return t.entries[found].grants, nil
}

// Prefixes of the names derived from tokens.
const (
	keyPrefix = "key-" // of identities
	tokPrefix = "tok-" // of token IDs
)

// identity derives an identity from a token that carries none. It is the same on every
// node and across restarts, so an encoder that reconnects can take over its own
// publication. It reveals the token only if the token is guessable.
func identity(token string) string {
	sum := sha256.Sum256([]byte("sluice identity\x00" + token))
	return keyPrefix + hex.EncodeToString(sum[:8])
}

// tokenID derives an ID, for use in revocations, from a token that has none.
func tokenID(token string) string {
	sum := sha256.Sum256([]byte("sluice token\x00" + token))
	return tokPrefix + hex.EncodeToString(sum[:16])
}

// OfOneToken reports whether an identity or token ID was derived from a token that does
// not name its bearer. Such a token is a static key from the token file, or may be as
// long-lived as one.
func OfOneToken(name string) bool {
	return strings.HasPrefix(name, keyPrefix) || strings.HasPrefix(name, tokPrefix)
}

func isWellFormed(token string) bool {
	if token == "" || len(token) > maxBearerLength {
		return false
	}
	for _, c := range []byte(token) {
		if c <= ' ' || c > '~' {
			return false
		}
	}
	return true
}
