package auth

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Mapping names the claims of an identity provider that replace can, rooms and aud.
// The words of several sources add up, and those that mean nothing here are ignored.
// An empty list keeps the standard claim.
type Mapping struct {
	Grants, Rooms, Audience []ClaimSource
	// DefaultRooms are the rooms of a token that has no claim for rooms.
	DefaultRooms []Pattern
}

// ClaimSource is CLAIM or CLAIM=PREFIX. Dots in CLAIM select members of nested
// objects. With a prefix, only words that start with it count, and it is removed.
type ClaimSource string

func (s ClaimSource) split() (claim, prefix string) {
	claim, prefix, _ = strings.Cut(string(s), "=")
	return claim, prefix
}

// Valid reports whether the source names a claim, in at most 256 bytes.
func (s ClaimSource) Valid() bool {
	claim, _ := s.split()
	return claim != "" && len(s) <= 256 && !strings.ContainsFunc(claim, unicode.IsSpace)
}

// apply sets the mapped claims of w. Of the audiences it keeps only the expected one.
func (m *Mapping) apply(claims map[string]json.RawMessage, audience string, w *wireClaims) error {
	for _, target := range []struct {
		sources []ClaimSource
		to      *[]string
		keep    func(word string) bool
	}{
		{m.Grants, (*[]string)(&w.Can), func(word string) bool { return Grant(word).isValid() }},
		{m.Rooms, (*[]string)(&w.Rooms), func(word string) bool { return Pattern(word).Valid() }},
		{m.Audience, (*[]string)(&w.Audience), func(word string) bool { return word == audience }},
	} {
		for _, source := range target.sources {
			claim, prefix := source.split()
			words, ok := claimWords(findClaim(claims, claim))
			if !ok {
				return wrongType(claim, wantStrings)
			}
			for _, word := range words {
				if word, ok := strings.CutPrefix(word, prefix); ok && target.keep(word) && !slices.Contains(*target.to, word) {
					*target.to = append(*target.to, word)
				}
				if len(m.Rooms) > 0 && len(w.Rooms) > maxRooms {
					return refuse(fmt.Sprintf("%s names more than %d rooms", claim, maxRooms))
				}
			}
		}
	}
	if !m.hasRooms(claims) {
		for _, rooms := range m.DefaultRooms {
			w.Rooms = append(w.Rooms, string(rooms))
		}
	}
	return nil
}

// hasRooms reports whether the token has a claim for rooms, even an empty one. The
// standard claim counts even if it is not read: a default must not widen a token.
func (m *Mapping) hasRooms(claims map[string]json.RawMessage) bool {
	return claims["rooms"] != nil || slices.ContainsFunc(m.Rooms, func(s ClaimSource) bool {
		claim, _ := s.split()
		return findClaim(claims, claim) != nil
	})
}

// audienceNames names the audience claims for an error. m may be nil.
func (m *Mapping) audienceNames() string {
	if m == nil || len(m.Audience) == 0 {
		return "aud"
	}
	names := make([]string, len(m.Audience))
	for i, source := range m.Audience {
		names[i], _ = source.split()
	}
	return strings.Join(names, " or ")
}

// findClaim returns the value at a path, or nil. Names can contain dots themselves,
// as in https://example.com/roles, so the whole path is tried first.
func findClaim(claims map[string]json.RawMessage, path string) json.RawMessage {
	if value, ok := claims[path]; ok {
		return value
	}
	for i, c := range path {
		var nested map[string]json.RawMessage
		if c != '.' || json.Unmarshal(claims[path[:i]], &nested) != nil {
			continue
		}
		if value := findClaim(nested, path[i+1:]); value != nil {
			return value
		}
	}
	return nil
}

// claimWords splits a string at spaces and commas. The entries of a list stay whole,
// so that a role named "wiki admin" does not grant admin.
func claimWords(value json.RawMessage) (words []string, ok bool) {
	var text string
	if value == nil || json.Unmarshal(value, &text) == nil {
		return strings.FieldsFunc(text, func(c rune) bool { return c == ' ' || c == ',' }), true
	}
	ok = json.Unmarshal(value, &words) == nil
	return words, ok
}
