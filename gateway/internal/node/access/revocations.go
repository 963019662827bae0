package access

import (
	"context"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
)

// revocations indexes the registry's revocations, so that a request examines only
// those that can match its token.
type revocations struct {
	mu   sync.RWMutex             // guards the fields below
	keys map[string]revocationKey // by revocation ID
	by   map[revocationKey]map[string]cluster.Revocation
	// ended counts the sessions that each revocation has ended on this node, by its ID.
	ended map[string]int
}

// revocationKey includes the room, so that many revocations there do not slow other rooms.
type revocationKey struct {
	leaseKey
	room string
}

// keyOf returns the most specific thing that a revocation names, or everyLease.
func keyOf(r cluster.Revocation) leaseKey {
	switch {
	case r.TokenID != "":
		return leaseKey{byToken, r.TokenID}
	case r.Identity != "":
		return leaseKey{byIdentity, r.Identity}
	default:
		return leaseKey{byRoom, r.Room}
	}
}

// matches reports whether a revocation applies to a token or its parent in a room.
// For room "" only revocations without a room apply. A token without an issue time
// counts as older than any revocation. If it has no expiry and names no user either, it is a
// key, which a revocation must name.
func matches(r cluster.Revocation, b bearer, room string) bool {
	if b.Parent != nil && matches(r, b.Parent.bearer(), room) {
		return true
	}
	isTimeless := b.issued.IsZero() && b.expires.IsZero()
	isKey := isTimeless && (b.tokenID == "" || auth.OfOneToken(b.identity))
	if r.TokenID == "" && r.Identity == "" && isKey || r.Room != "" && b.operator {
		return false
	}
	return (r.TokenID == "" || r.TokenID == b.revocableID()) &&
		(r.Identity == "" || r.Identity == b.identity) &&
		(r.Room == "" || r.Room == room) &&
		(r.Before.IsZero() || b.issued.Before(r.Before))
}

// add inserts a revocation or replaces the one with the same ID.
func (s *revocations) add(r cluster.Revocation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeLocked(r.ID)
	if s.by == nil {
		s.keys, s.by = make(map[string]revocationKey), make(map[revocationKey]map[string]cluster.Revocation)
	}
	key := revocationKey{keyOf(r), r.Room}
	if s.by[key] == nil {
		s.by[key] = make(map[string]cluster.Revocation)
	}
	s.keys[r.ID], s.by[key][r.ID] = key, r
}

// replace rebuilds the index from a list.
func (s *revocations) replace(all []cluster.Revocation) {
	fresh := &revocations{}
	for _, r := range all {
		fresh.add(r)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys, s.by = fresh.keys, fresh.by
	s.ended = map[string]int{}
}

func (s *revocations) setEnded(id string, sessions int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended[id] = sessions
}

// EndedBy returns the number of sessions that a new revocation has ended on this node.
func (a *Authority) EndedBy(ctx context.Context, revocation string) (sessions int) {
	a.holds(ctx, func() (applied bool) {
		a.revoked.mu.RLock()
		defer a.revoked.mu.RUnlock()
		sessions, applied = a.revoked.ended[revocation]
		return applied
	})
	return sessions
}

func (s *revocations) remove(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeLocked(id)
}

func (s *revocations) removeLocked(id string) {
	key, known := s.keys[id]
	if !known {
		return
	}
	delete(s.keys, id)
	delete(s.ended, id)
	delete(s.by[key], id)
	if len(s.by[key]) == 0 {
		delete(s.by, key)
	}
}

// covers reports whether a token is revoked in a room, or in every room for "".
func (s *revocations) covers(b bearer, room string, now time.Time) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if len(s.keys) == 0 {
		return false
	}
	for _, key := range append(b.keys(room), everyLease) {
		for _, scope := range [...]string{room, ""} {
			for _, r := range s.by[revocationKey{key, scope}] {
				if (r.Expires.IsZero() || now.Before(r.Expires)) && matches(r, b, room) {
					return true
				}
			}
		}
	}
	return false
}

// coversIdentity reports whether a revocation names the identity, whatever its
// Before: a bare name has no issue time.
func (s *revocations) coversIdentity(identity, room string, now time.Time) bool {
	return s.covers(bearer{identity: identity}, room, now)
}

// restrict fails if p is revoked everywhere, and otherwise bars it from the rooms
// in which it is revoked.
func (s *revocations) restrict(p Principal) (Principal, error) {
	b := p.bearer()
	if s.covers(b, "", time.Now()) {
		return Principal{}, errRevoked
	}
	p.Grants = p.Barring(func(room string) bool { return s.covers(b, room, time.Now()) })
	return p, nil
}
