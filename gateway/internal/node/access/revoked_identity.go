package access

import "time"

// IsIdentityRevokedIn reports whether a revocation names both the identity and the room, even one
// that spares newer tokens.
func (a *Authority) IsIdentityRevokedIn(identity, room string) bool {
	return a.revoked.namesIdentityIn(identity, room, time.Now())
}

func (s *revocations) namesIdentityIn(identity, room string, now time.Time) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	b := bearer{identity: identity}
	for _, key := range b.keys(room) {
		for _, r := range s.by[revocationKey{key, room}] {
			if (r.Expires.IsZero() || now.Before(r.Expires)) && matches(r, b, room) {
				return true
			}
		}
	}
	return false
}
