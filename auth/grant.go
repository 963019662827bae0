package auth

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/name"
)

// Grant is a permission that a token can hold.
type Grant string

// The grants.
const (
	Publish   Grant = "publish"   // send media into a room
	Subscribe Grant = "subscribe" // play a room
	Record    Grant = "record"    // access the recordings of a room
	Moderate  Grant = "moderate"  // kick, mute, lock, choose the program
	Admin     Grant = "admin"     // manage rooms and read all lists
	Call      Grant = "call"      // ring other identities, and see whether they are online
	All       Grant = "all"       // every grant
)

func (g Grant) isValid() bool {
	switch g {
	case Publish, Subscribe, Record, Moderate, Admin, Call, All:
		return true
	default:
		return false
	}
}

// Pattern is a room name, or a prefix of room names when it ends in "*".
type Pattern string

// Matches reports whether the pattern covers a room.
func (p Pattern) Matches(room string) bool {
	if prefix, ok := strings.CutSuffix(string(p), "*"); ok {
		return strings.HasPrefix(room, prefix)
	}
	return string(p) == room
}

// Valid reports whether the pattern can match a valid room name: 1 to 64 characters of
// A-Z a-z 0-9 . _ -, not beginning with a dot, with an optional final asterisk.
func (p Pattern) Valid() bool {
	return p == "*" || name.Valid(strings.TrimSuffix(string(p), "*"))
}

// Grants holds the permissions and identity of one token. The zero value allows
// nothing.
type Grants struct {
	// Identity identifies the bearer. Bearers with equal identities may take over each
	// other's publications. It is empty for an anonymous client.
	Identity string
	// Name is a display name and need not be unique.
	Name string
	// TokenID identifies the token (the jti of a JWT) and is never the token itself. It
	// is empty if there is no token.
	TokenID string
	// Issued is when the token was issued, or zero if unknown.
	Issued time.Time
	// Expires is when the token expires and the sessions that it started end. Zero
	// means never.
	Expires time.Time
	// Lineage is Claims.Lineage of a token from an Issuer.
	Lineage json.RawMessage
	// Signer names the key that verified a JWT of the operator.
	Signer Signer

	all    bool
	rules  []rule
	barred func(room string) bool // may be nil
}

type rule struct {
	rooms  Pattern
	grants map[Grant]bool
}

func (r rule) has(grant Grant) bool { return r.grants[grant] || r.grants[All] }

// Everything returns the grants used when authentication is off. They allow everything
// and have no identity.
func Everything() Grants { return Grants{all: true} }

// Barring returns a copy of g that allows nothing in the rooms for which barred returns
// true. Allows calls barred on every check. It replaces the function of an earlier Barring.
func (g Grants) Barring(barred func(room string) bool) Grants {
	g.barred = barred
	return g
}

// Union returns g with the permissions of other added.
func (g Grants) Union(other Grants) Grants {
	g.rules = slices.Concat(g.rules, other.rules)
	return g
}

// Allows reports whether the grant is given for the room.
func (g Grants) Allows(room string, grant Grant) bool {
	if g.barred != nil && g.barred(room) {
		return false
	}
	if g.all {
		return true
	}
	for _, r := range g.rules {
		if r.has(grant) && r.rooms.Matches(room) {
			return true
		}
	}
	return false
}

// AllowsEverywhere reports whether the grant is given for every possible room. It
// ignores barred rooms.
func (g Grants) AllowsEverywhere(grant Grant) bool {
	if g.all {
		return true
	}
	for _, r := range g.rules {
		if r.has(grant) && r.rooms == "*" {
			return true
		}
	}
	return false
}

// AllowsSomewhere reports whether the grant is given for any room at all.
func (g Grants) AllowsSomewhere(grant Grant) bool {
	if g.all {
		return true
	}
	for _, r := range g.rules {
		if r.has(grant) {
			return true
		}
	}
	return false
}

// Room returns the only room that the grants cover. It returns false if they cover
// several rooms or none.
func (g Grants) Room() (string, bool) {
	room := ""
	for _, r := range g.rules {
		name := string(r.rooms)
		if strings.HasSuffix(name, "*") || room != "" && room != name {
			return "", false
		}
		room = name
	}
	return room, room != ""
}
