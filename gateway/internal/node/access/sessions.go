package access

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

// Sessions ties this node's sessions and event streams to the principals that opened them.
type Sessions struct {
	// OnRefresh, unless nil, gets the public ID of a session that has a new token. Set it before use.
	OnRefresh func(id string)

	registry   *cluster.Node
	policy     Policy
	leases     *leases
	kicks      *kicks
	storage    *Storage
	withdrawn  func(b bearer, room string) bool
	isAdmitted func(p Principal, room string) bool

	mu           sync.Mutex // guards the fields below; taken before a session's lock
	quotas       multimap[quotaKey, *Admission]
	unconnected  multimap[string, *Admission] // by room; some may have connected since
	publications *publications
}

// Admission is an offer that may become a session.
type Admission struct {
	bearer      bearer
	quota       quotaKey
	publication publicationKey // the name is empty for a viewer
	replace     bool           // the room lets publishers replace each other
	e2ee        bool           // the room's setting when a publisher was admitted
	generation  string         // of the room at admission
	callEnded   time.Time      // the last end of a call in the room at admission
	holder      fairshare.Holder
	account     *memory.Account
	ended       chan struct{} // closed when the session has released its place; nil without Admit

	// Set while the session runs, under the lock of Sessions.
	started   time.Time
	external  bool        // it has another protocol than WebRTC
	connected func() bool // an external session counts as connected once its media flows
	end       func(diagnosis.Cause)
}

// AdmissionOf returns the admission of a session. A session that did not pass
// through Admit is described by its labels.
func AdmissionOf(l session.Labels) *Admission {
	if a, ok := l.Value.(*Admission); ok {
		return a
	}
	return &Admission{bearer: bearer{tokenID: l.Token.ID, identity: l.Identity, issued: l.Token.Issued, expires: l.Token.Expires}}
}

// Participant returns the participant that made the offer.
func (a *Admission) Participant() Participant { return a.bearer.participant() }

// Holder returns the caller that the session counts for.
func (a *Admission) Holder() fairshare.Holder { return a.holder }

// Charge sets the account of the session. The ledger may end the session through it. It is closed
// with the session, or after the offer if there is none.
func (a *Admission) Charge(account *memory.Account) { a.account = account }

// Account returns what Charge has set, or nil. See memory.AccountOf.
func (a *Admission) Account() *memory.Account { return a.account }

// IsPublic reports whether the offer was admitted only because the room is public.
func (a *Admission) IsPublic() bool { return a.bearer.Public }

// Admit applies the per-caller limits and the rules for publication names, and
// returns the labels of the new session. remote lists the holders of the publication
// on other nodes. The caller calls done after it has answered or refused the offer.
func (s *Sessions) Admit(p Principal, target Target, from netip.Addr, remote []Participant) (labels session.Labels, done func(), err error) {
	a := &Admission{bearer: p.bearer(), quota: s.policy.quotaOf(p.bearer(), from), publication: publicationKey{room: target.Room}}
	a.holder, a.ended = p.Holder(target.Room, from), make(chan struct{})
	a.bearer.needs = []auth.Grant{target.Action}
	room := lookupRoom(s.registry, target.Room)
	a.generation, a.callEnded = generation(room), CallEnded(s.registry, target.Room)
	if target.Action == auth.Publish {
		a.publication.name = cmp.Or(target.Publication, MainPublication)
		a.e2ee = room.E2EE
	}
	labels = session.Labels{
		Room: target.Room, Publication: target.Publication, Identity: p.Identity, Name: p.Name,
		Token: session.Token{ID: p.TokenID, Issued: p.Issued, Expires: p.Expires}, Value: a,
	}
	done = func() { s.releaseUnused(a) }
	if a.quota == (quotaKey{}) && !a.bearer.hasRoomToken() {
		return labels, done, nil
	}
	a.replace = room.Replace
	if err := s.checkName(a, room); err != nil {
		return labels, nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.publications.available(a, time.Now()) || slices.ContainsFunc(remote, func(holder Participant) bool { return !a.mayReplace(holder) }) {
		return labels, nil, errPublicationHeld
	}
	if a.quota == (quotaKey{}) {
		return labels, done, nil
	}
	if err := s.policy.checkQuota(a, room, s.quotas[a.quota]); err != nil {
		return labels, nil, err
	}
	s.quotas.add(a.quota, a)
	return labels, done, nil
}

// releaseUnused releases what an admission holds, unless it has become a session.
func (s *Sessions) releaseUnused(a *Admission) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.end == nil {
		s.quotas.remove(a.quota, a)
		a.account.Close()
	}
}

// Started registers a new session, which from now on ends with its credentials.
func (s *Sessions) Started(e session.Event) {
	a := AdmissionOf(e.Labels)
	usage, closeSession := e.Usage, e.Close // so that the closures do not keep all of e
	var evicted []func(diagnosis.Cause)
	s.mu.Lock()
	a.started, a.connected, a.end = time.Now(), e.Connected, e.Close
	if e.Labels.Protocol != "" {
		a.external, a.e2ee = true, false // only WebRTC carries encrypted media
		a.connected = func() bool { return usage().Bytes > 0 }
	}
	if a.ended != nil {
		s.unconnected.add(a.publication.room, a)
	}
	if a.publication.name != "" {
		evicted = s.publications.hold(a, time.Now())
	}
	s.mu.Unlock()
	a.account.OnEnd(func() { closeSession(diagnosis.CauseOverloaded) })
	s.open(e.Session, e.Labels.Room, a.bearer, e.Close)
	for _, end := range evicted {
		end(diagnosis.CauseBusy)
	}
	// The room may have changed since Admit.
	if a.ended != nil && s.missedEnd(a) {
		e.Close(diagnosis.CauseRoomEnded)
	} else if a.publishes() {
		s.recheck(a, e.Close)
	}
}

// Ended releases what a session held.
func (s *Sessions) Ended(e session.Event) {
	s.leases.closeSession(e.Session)
	a := AdmissionOf(e.Labels)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.quotas.remove(a.quota, a)
	a.account.Close()
	s.publications.release(a, e.Cause, time.Now())
	s.unconnected.remove(a.publication.room, a)
	if a.ended != nil && a.end != nil {
		close(a.ended)
	}
	a.connected, a.end = nil, nil // the labels outlive the session
}

// Watch returns a channel that is closed when the credentials of an event stream
// expire or are revoked. The caller calls done when the stream has ended.
func (s *Sessions) Watch(p Principal, room string) (over <-chan struct{}, done func()) {
	ended := make(chan struct{})
	x := s.open("", room, p.bearer(), func(diagnosis.Cause) { close(ended) })
	return ended, func() { s.leases.close(x) }
}

func (s *Sessions) open(id, room string, b bearer, end func(diagnosis.Cause)) *lease {
	x := s.leases.open(id, room, b, end)
	if s.withdrawn(b, room) { // since the credentials were checked
		s.leases.end(x)
	}
	return x
}

// Expires returns the expiry of a session's current token, which is zero if it has none.
func (s *Sessions) Expires(id string) (at time.Time, known bool) {
	b, known := s.leases.of(id)
	return b.expires, known
}

// Participant returns the participant of a session's current token.
func (s *Sessions) Participant(id string) (p Participant, known bool) {
	b, known := s.leases.of(id)
	return b.participant(), known
}

// Refresh moves a session to a newer token of the same identity, but not from a proved identity to
// a claimed one. It does not move to another participant that has to wait, because that would then
// count as being in the call.
func (s *Sessions) Refresh(id, room string, p Principal) error {
	to, waits := p.bearer(), lookupRoom(s.registry, room).WaitingRoom && !s.isAdmitted(p, room)
	known, err := s.leases.renew(id, to, func(old bearer) error {
		switch {
		case old.identity != to.identity:
			return &problem.Error{Type: "other-identity"}
		case waits && to.Joined && old.participant() != to.participant():
			return errNotAdmitted
		case to.Claimed && !old.Claimed:
			return problem.Newf("other-identity", "The session's identity is authenticated, but this token's is unverified. Refresh with a token that authenticates it.")
		case !to.expires.IsZero() && (old.expires.IsZero() || to.expires.Before(old.expires)):
			return &problem.Error{Type: "token-not-newer"}
		}
		return nil
	})
	if !known {
		return session.ErrNotFound
	}
	if err == nil && s.OnRefresh != nil {
		s.OnRefresh(id)
	}
	return err
}

// Kick ends a session and revokes, in its room, the tokens that it used. If the
// registry cannot store that, Kick returns an error, but the revocation holds on
// this node and is stored later.
func (s *Sessions) Kick(ctx context.Context, id, room string, end func(diagnosis.Cause)) error {
	tokens := s.leases.tokens(id, time.Now())
	if !lookupRoom(s.registry, room).WaitingRoom { // in an open room, a token without an admission grants nothing
		tokens = slices.DeleteFunc(tokens, func(b bearer) bool { return b.GuestID != "" && b.Admitted.IsZero() })
	}
	// Close it first, so that its cause is the kick and not the revocation.
	s.leases.closeSession(id)
	end(diagnosis.CauseKicked)
	if err := s.kicks.add(ctx, room, tokens); err != nil {
		return fmt.Errorf("%w: %w", &problem.Error{
			Type:   "registry-unavailable",
			Detail: "The session has ended and this node refuses its tokens. The kick is stored, and reaches other nodes, when the registry accepts writes again.",
		}, err)
	}
	return nil
}
