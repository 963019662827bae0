package access

import (
	"cmp"
	"time"

	"github.com/sluicemedia/sluice/auth"
)

// Principal is an authenticated caller.
type Principal struct {
	auth.Grants
	lineage
}

// Allows reports whether the principal has the grant in the room. A revocation in one room
// keeps an administrator of all rooms only from publishing and playing there. Otherwise that
// room's administrators could shut it out for good.
func (p Principal) Allows(room string, grant auth.Grant) bool {
	if grant != auth.Publish && grant != auth.Subscribe && p.AllowsEverywhere(auth.Admin) {
		return p.Barring(nil).Allows(room, grant)
	}
	return p.Grants.Allows(room, grant)
}

// lineage records where a principal's rights come from. Derived credentials carry
// it as JSON, so the field names are a wire format.
type lineage struct {
	// Claimed is set if the caller chose its identity and nothing proves it.
	Claimed bool `json:"claimed,omitempty"`
	// Static is set if the root is a key of the token file.
	Static bool `json:"static,omitempty"`
	// StreamKey is the ID of the stream key that is the root.
	StreamKey string `json:"stream_key,omitempty"`
	// Public is set for an anonymous viewer of a public room.
	Public bool `json:"public,omitempty"`
	// Joined is set for a room token. Its ID names the join method.
	Joined bool `json:"joined,omitempty"`
	// Member is set if a token proved the membership of the caller.
	Member bool `json:"member,omitempty"`
	// Since is the time of the first join. Renewals keep it.
	Since time.Time `json:"since,omitzero"`
	// Parent is the key or JWT that the caller joined with.
	Parent *parent `json:"parent,omitempty"`
	// SignedBy names the key that verified the root, if that is a JWT.
	SignedBy auth.Signer `json:"signer,omitzero"`
	// GuestID is the ID of a room token that only identifies the caller, because
	// the room requires no credentials.
	GuestID string `json:"guest,omitempty"`
	// PassedLock is set if a moderator joined the locked room with JoinRequest.PassLock.
	PassedLock bool `json:"passed_lock,omitempty"`
	// Admitted is when the caller passed the waiting room, or was found exempt from it.
	Admitted time.Time `json:"admitted,omitzero"`
	// ByPresence is set if no moderator gave the admission: the caller was a guest in the call
	// already. Any removal from the room voids such an admission.
	ByPresence bool `json:"by_presence,omitempty"`
	// Waiting is when the caller began to wait. Only a waiting ticket has it.
	Waiting time.Time `json:"waiting,omitzero"`

	// onlyPresent is set if Admitted comes from the caller's presence during this request, and not
	// from its token. Derived credentials do not carry it.
	onlyPresent bool
	// onlyPlays is set for a playlist key without record, whatever else its root allows.
	onlyPlays bool
	// keyCreator is the identity that created the stream key, or "". Check sets it.
	keyCreator string
	// stored and storedFor are set by Stored.
	stored    bool
	storedFor string
}

// admit records an admission that does not rest on presence.
func (l *lineage) admit() { l.Admitted, l.ByPresence = time.Now(), false }

// parent holds what a revocation can match of a root token.
type parent struct {
	TokenID  string    `json:"jti,omitempty"`
	Identity string    `json:"sub,omitempty"`
	Issued   time.Time `json:"iat,omitzero"`
	Expires  time.Time `json:"exp,omitzero"`
}

func (p parent) bearer() bearer {
	return bearer{tokenID: p.TokenID, identity: p.Identity, issued: p.Issued, expires: p.Expires}
}

// bearer is a principal without its grants: what a session keeps of it.
type bearer struct {
	tokenID, identity string
	issued, expires   time.Time // zero: unknown, never
	lineage
	// needs has the grants in its room on which a session or event stream depends.
	needs []auth.Grant

	// Set only for a room's event stream.
	operator bool       // revocations in one room do not end it; see Principal.Allows
	unlisted *Principal // its caller, unless it belongs to a participant
}

func (p Principal) bearer() bearer {
	b := bearer{tokenID: p.TokenID, identity: p.Identity, issued: p.Issued, expires: p.Expires, lineage: p.lineage}
	if !p.Since.IsZero() {
		b.issued = p.Since // a renewal must not escape a revocation of older tokens
	}
	return b
}

// hasRoomToken reports whether the bearer has joined, if only to be identified in an open room.
func (b bearer) hasRoomToken() bool { return b.Joined || b.GuestID != "" }

// revocableID returns the token ID by which a revocation names the bearer.
func (b bearer) revocableID() string { return cmp.Or(b.tokenID, b.GuestID) }

func (p Principal) asParent() parent {
	return parent{TokenID: p.TokenID, Identity: p.Identity, Issued: p.Issued, Expires: p.Expires}
}

// roomGrants returns the principal's grants in a room that a room token can have.
func (p Principal) roomGrants(room string) []auth.Grant {
	return filter(RoomGrants(), func(g auth.Grant) bool { return p.Allows(room, g) })
}

// claims describes the principal with the given grants in one room.
func (p Principal) claims(room string, can []auth.Grant) *auth.Claims {
	return &auth.Claims{
		ID: p.TokenID, Identity: p.Identity, Name: p.Name, Issued: p.Issued, Expires: p.Expires,
		Rooms: []auth.Pattern{auth.Pattern(room)}, Can: can,
	}
}

// Participant is a principal as the other occupants of a room are compared with
// it. Nodes exchange it as JSON.
type Participant struct {
	// Key is equal for all credentials of one participant, and empty for an
	// anonymous caller. A proved identity is one participant; a claimed one is
	// known only by its room token and that token's renewals.
	Key      string `json:"key"`
	Identity string `json:"identity"`
	Claimed  bool   `json:"claimed"`
}

// Participant returns the participant that the principal acts as.
func (p Principal) Participant() Participant { return p.bearer().participant() }

func (b bearer) participant() Participant {
	p := Participant{Identity: b.identity, Claimed: b.Claimed}
	switch id := b.revocableID(); {
	case b.identity != "" && !b.Claimed:
		p.Key = "identity " + b.identity
	case id != "":
		p.Key = "token " + id
	}
	return p
}

// person returns a key that stays the same when the participant joins again under
// its identity. It is empty for anonymous callers and for static keys, which
// several encoders may share.
func (p Participant) person() string {
	switch {
	case p.Claimed:
		return "claimed " + p.Identity
	case isPersonal(p.Identity):
		return p.Key
	default:
		return ""
	}
}
