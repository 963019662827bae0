package access

import (
	"slices"

	"github.com/sluicemedia/sluice/auth"
)

// Scope is a set of rooms, in a form that can be sent to another node. The zero value is empty.
type Scope struct {
	Rooms  []auth.Pattern `json:"rooms"`
	Except []string       `json:"except,omitempty"` // sorted
}

// Contains reports whether the room is in the set.
func (s Scope) Contains(room string) bool {
	_, excepted := slices.BinarySearch(s.Except, room)
	return !excepted && slices.ContainsFunc(s.Rooms, func(p auth.Pattern) bool { return p.Matches(room) })
}

// IsAll reports whether the set contains every room.
func (s Scope) IsAll() bool { return len(s.Except) == 0 && slices.Contains(s.Rooms, "*") }

// ScopeOf returns the rooms in which p has a grant: those of its token, except the ones in
// which it is revoked.
func (a *Authority) ScopeOf(p Principal, grant auth.Grant) Scope {
	scope := Scope{Rooms: p.Patterns(grant)}
	scope.Except = slices.DeleteFunc(a.revoked.rooms(), func(room string) bool {
		return !scope.Contains(room) || p.Allows(room, grant)
	})
	return scope
}

// rooms returns the sorted names of the rooms that have revocations of their own.
func (s *revocations) rooms() (names []string) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for key := range s.by {
		if key.room != "" {
			names = append(names, key.room)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
