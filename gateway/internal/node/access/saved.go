package access

import (
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// SavedAdmission describes a publisher's admission to a later process, as JSON. It is not a credential.
type SavedAdmission struct {
	Token      tokenRef         `json:"token"`
	Holder     fairshare.Holder `json:"holder"`
	Generation string           `json:"generation"`
	CallEnded  time.Time        `json:"call_ended,omitzero"`
	E2EE       bool             `json:"e2ee,omitempty"`
}

// Save describes the admission of a publisher's session, with its current token. ok is false if the
// session has ended.
func (s *Sessions) Save(id string, l session.Labels) (saved SavedAdmission, ok bool) {
	a := AdmissionOf(l)
	b, ok := s.leases.of(id)
	token := tokenRef{parent{TokenID: b.tokenID, Identity: b.identity, Issued: b.issued, Expires: b.expires}, b.lineage}
	return SavedAdmission{Token: token, Holder: a.holder, Generation: a.generation, CallEnded: a.callEnded, E2EE: a.e2ee}, ok
}

// Readmit is Admit for a publisher of an earlier process. It returns an error if the session would
// have ended meanwhile. Limits do not apply again.
func (s *Sessions) Readmit(saved SavedAdmission, l session.Labels) (labels session.Labels, done func(), err error) {
	b := saved.Token.bearer()
	b.needs = []auth.Grant{auth.Publish}
	room := lookupRoom(s.registry, l.Room)
	now := time.Now()
	switch {
	case !b.expires.IsZero() && !now.Before(b.expires):
		return l, nil, auth.ErrExpired
	case s.leases.revoked.covers(b, l.Room, now), s.withdrawn(b, l.Room):
		return l, nil, errRevoked
	case saved.Generation != unregistered && saved.Generation != generation(room):
		return l, nil, sfu.ErrRoomNotFound
	}
	a := &Admission{
		bearer: b, quota: s.policy.quotaOf(b, saved.Holder.Subnet), publication: publicationKey{l.Room, l.Publication}, replace: room.Replace,
		e2ee: saved.E2EE, generation: saved.Generation, callEnded: saved.CallEnded, holder: saved.Holder, ended: make(chan struct{}),
	}
	l.Value = a
	if a.quota != (quotaKey{}) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.quotas.add(a.quota, a)
	}
	return l, func() { s.releaseUnused(a) }, nil
}
