package access

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

const (
	callRoomPrefix = "_call."
	// A call's ID is random, followed by a checksum. A room that an application has given
	// a name with the same prefix and length therefore stays an ordinary room.
	callIDRandom, callIDChecksum = 20, 6 // characters

	// NoRoom is the room of a stream that belongs to an identity. It is not a valid name,
	// so only revocations for all rooms apply to it.
	NoRoom = "(none)"

	// viaCall is the join method of a party of a call.
	viaCall method = "c"
)

var errCallRoom = &problem.Error{Type: "insufficient-scope", Detail: "This room belongs to a call. Its parties use the token that accepting or joining the call returns."}

// NewCallID returns the ID for a new call.
func NewCallID() string { return withChecksum(strings.ToLower(rand.Text()[:callIDRandom])) }

func withChecksum(random string) string {
	sum := sha256.Sum256([]byte(callRoomPrefix + random))
	return random + strings.ToLower(base32.StdEncoding.EncodeToString(sum[:])[:callIDChecksum])
}

// CallRoom returns the name of a call's room.
func CallRoom(id string) string { return callRoomPrefix + id }

// CallOf returns the ID of the call whose room has this name, or false for other rooms.
func CallOf(room string) (id string, ok bool) {
	id, ok = strings.CutPrefix(room, callRoomPrefix)
	return id, ok && len(id) > callIDRandom && id == withChecksum(id[:callIDRandom])
}

func isCallRoom(room string) bool {
	_, ok := CallOf(room)
	return ok
}

// HasOwnIdentity reports whether a root credential proves that the principal is a user.
func (p Principal) HasOwnIdentity() bool {
	return !p.Joined && !p.Claimed && IsUser(p.Identity)
}

// barFromCalls keeps a root credential out of the rooms of calls, which a pattern such as
// "*" would cover. It exempts those who may manage, moderate or record the room.
func (a *Authority) barFromCalls(p Principal) Principal {
	if p.Joined {
		return p
	}
	held, b := p.Grants, p.bearer()
	p.Grants = held.Barring(func(room string) bool {
		if isCallRoom(room) && !held.Allows(room, auth.Admin) && !held.Allows(room, auth.Moderate) && !held.Allows(room, auth.Record) {
			return true
		}
		return a.revoked.covers(b, room, time.Now()) // Barring replaces the function that restrict has set
	})
	return p
}

// asParty derives a principal for a party of the call that the room belongs to. The
// room's members are the parties that are in the call.
func (j *join) asParty() (Principal, bool) {
	root := j.caller
	if !isCallRoom(j.Room) || !root.HasOwnIdentity() || !root.AllowsSomewhere(auth.Call) || !isMember(j.room, root.Identity) ||
		j.Identity != "" && j.Identity != root.Identity || j.authority.revoked.covers(root.bearer(), j.Room, time.Now()) {
		return Principal{}, false
	}
	p := j.guest(viaCall, RoomGrants(), root.Expires)
	p.Identity, p.Name = root.Identity, cmp.Or(j.Name, root.Name)
	p.Claimed, p.Member, p.Parent = false, true, new(root.asParent())
	p.SignedBy = root.SignedBy
	return p, true
}

// partyGrants returns what the room token of a party allows now.
func partyGrants(p Principal, room cluster.Room) ([]auth.Grant, error) {
	if !isMember(room, p.Identity) {
		return nil, &problem.Error{Type: errRevoked.Type, Detail: "This party has left the call."}
	}
	return RoomGrants(), nil
}

// HasConnection reports whether a proved identity has a session or an event stream in a
// room on this node.
func (s *Sessions) HasConnection(room, identity string) bool {
	return s.leases.holds(bearer{identity: identity}, room, func(*lease) bool { return true })
}
