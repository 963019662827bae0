package access

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
)

// roomTokenID matches the ID of a room token: METHOD.GENERATION.RANDOM. Renewals
// keep the ID, so one revocation covers all of them.
var roomTokenID = regexp.MustCompile(`^([mot]|p[0-9a-f]{12}|i[a-z2-7]+)\.[0-9a-z]+\.[A-Z2-7]{26,}$`)

// method is how a caller joined a room.
type method string

const (
	viaMemberName method = "m"
	viaOpenRoom   method = "o"
	viaToken      method = "t"
)

// passwordPrefix begins the method of a join with a password.
const passwordPrefix = "p"

// viaPassword identifies a password by a digest of its salted hash.
func viaPassword(hash string) method {
	sum := sha256.Sum256([]byte(hash))
	return method(passwordPrefix + hex.EncodeToString(sum[:6]))
}

func viaInvite(id string) method { return method("i" + id) }

func (m method) invite() (id string, ok bool) { return strings.CutPrefix(string(m), "i") }

// method returns how the bearer joined, or "" if it has no room token.
func (b bearer) method() method {
	if !b.Joined {
		return ""
	}
	m, _ := splitTokenID(b.tokenID)
	return m
}

// unregistered is the generation of a room that is not in the registry.
const unregistered = "0"

// generation distinguishes a room from earlier rooms of the same name.
func generation(room cluster.Room) string {
	if room.Revision == 0 {
		return unregistered
	}
	return strconv.FormatInt(room.Created.UnixNano(), 36)
}

func newTokenID(m method, room cluster.Room) string {
	return string(m) + "." + generation(room) + "." + rand.Text()
}

func splitTokenID(id string) (m method, generation string) {
	first, rest, _ := strings.Cut(id, ".")
	generation, _, _ = strings.Cut(rest, ".")
	return method(first), generation
}

// inferLineage returns the lineage of a credential from a release that recorded none.
func inferLineage(tokenID string) lineage {
	if !roomTokenID.MatchString(tokenID) {
		return lineage{}
	}
	m, _ := splitTokenID(tokenID)
	return lineage{Joined: true, Claimed: m != viaToken}
}

// mint signs a room token or an event ticket for p.
func mint(issuer *auth.Issuer, p Principal, room string) (string, auth.Grants, error) {
	claims := p.claims(room, p.roomGrants(room))
	var err error
	claims.Lineage, err = json.Marshal(struct {
		lineage
		Nonce string `json:"nonce"` // makes renewals within one second differ
	}{p.lineage, rand.Text()[:8]})
	if err != nil {
		return "", auth.Grants{}, fmt.Errorf("access: encode the lineage: %w", err)
	}
	return issuer.Mint(*claims)
}

// parse verifies the signature and lifetime of what mint signed.
func parse(ctx context.Context, issuer *auth.Issuer, token string) (Principal, error) {
	grants, err := issuer.Verify(ctx, token)
	if err != nil {
		return Principal{}, err
	}
	p := Principal{Grants: grants}
	if grants.Lineage == nil {
		p.lineage = inferLineage(grants.TokenID)
	} else if json.Unmarshal(grants.Lineage, &p.lineage) != nil {
		return Principal{}, auth.ErrInvalid
	}
	p.Joined = true
	return p, nil
}
