package access

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
)

// How a caller proves that it is a member of a room.
const (
	ProofName  = "name"  // by sending the member's identity
	ProofToken = "token" // by a token for that identity
)

// Policy holds the node's settings that combine with those of a room.
type Policy struct {
	TokenLifetime       time.Duration // the longest that a JWT may have; 0: the default
	PublicRooms         []auth.Pattern
	MemberProof         string // for rooms that do not set it; "" is ProofName
	MaxPublications     int    // for rooms that do not set it; 0: no limit
	MaxViewers          int    // likewise
	MaxRooms            int    // 0: no limit
	AnonymousPerAddress int    // sessions of anonymous viewers; 0: no limit
}

// IsPublic reports whether the room can be played without credentials.
func (p Policy) IsPublic(room cluster.Room) bool {
	return room.Public || !isCallRoom(room.Name) && slices.ContainsFunc(p.PublicRooms, func(rooms auth.Pattern) bool { return rooms.Matches(room.Name) })
}

// ProofOf returns ProofName or ProofToken.
func (p Policy) ProofOf(room cluster.Room) string {
	return cmp.Or(room.MemberProof, p.MemberProof, ProofName)
}

// Warnings describes the settings of a room that do not have the effect they appear to.
func (a *Authority) Warnings(room cluster.Room) []string {
	p, authentication, warnings := a.Policy, a.Enabled(), []string{}
	switch byName := p.ProofOf(room) == ProofName; {
	case len(room.Members) == 0:
	case authentication && byName:
		warnings = append(warnings, `Each member name is a password: anyone who knows it can join as that member. Set "member_proof":"token".`)
	case !authentication && !byName:
		warnings = append(warnings, "Members cannot join: member_proof is token, and the node has no authentication to verify one.")
	}
	if room.PasswordHash != "" && !room.Public && p.IsPublic(room) {
		warnings = append(warnings, "The room matches --public-rooms, so viewers do not need its password.")
	}
	if room.Listed && !p.IsPublic(room) && !a.isOpen(room) {
		warnings = append(warnings, "listed has no effect: only public rooms are listed.")
	}
	return append(warnings, a.waitingWarnings(room)...)
}

// RoomGrants returns the grants that a room token can have.
func RoomGrants() []auth.Grant { return []auth.Grant{auth.Publish, auth.Subscribe} }

// lookupRoom returns a room's settings, which are the defaults if it is not registered.
func lookupRoom(registry *cluster.Node, name string) cluster.Room {
	room, _ := registry.Room(name)
	room.Name = name
	return room
}

func filter(grants []auth.Grant, keep func(auth.Grant) bool) []auth.Grant {
	return slices.DeleteFunc(slices.Clone(grants), func(g auth.Grant) bool { return !keep(g) })
}

func intersect(a, b []auth.Grant) []auth.Grant {
	return filter(a, func(g auth.Grant) bool { return slices.Contains(b, g) })
}

func containsAll(set, grants []auth.Grant) bool { return len(intersect(grants, set)) == len(grants) }

// ValidProof reports whether s is ProofName, ProofToken or empty.
func ValidProof(s string) bool { return s == "" || s == ProofName || s == ProofToken }
