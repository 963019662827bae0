package access

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

const (
	// staleOffer is the age at which an unconnected session also gives way to a caller with an
	// equal share.
	staleOffer = 10 * time.Second

	// A node counts as full of unconnected sessions from these numbers on, which are just below the
	// limits of session.Table. With fewer, it has refused an offer because of its load.
	manyUnconnectedPublishers = 500
	manyUnconnectedViewers    = 8000
)

// unnamedCaller is the credential of all tokens without a subject or an ID, and of the stream keys
// that a token without a subject has created. No identity has control characters.
const unnamedCaller = "\x00\x00token"

// Holder describes the principal for the sharing of a room's places. Joining again does not change
// its credential.
func (p Principal) Holder(room string, subnet netip.Addr) fairshare.Holder {
	if p.stored {
		return storedHolder(p.storedFor, room)
	}
	h := fairshare.Holder{Subnet: subnet, Identity: p.Identity, Credential: cmp.Or(p.Identity, p.TokenID)}
	switch m := p.bearer().method(); {
	case p.StreamKey != "": // or a tenant would be as many callers as it has keys
		h.Credential = cmp.Or(p.keyCreator, unnamedCaller)
	case m == viaToken && p.Parent != nil:
		h.Credential = cmp.Or(p.Parent.Identity, p.Parent.TokenID)
	case p.Joined || p.Claimed:
		h.Credential = "\x00" + room + "/" + string(m) // no identity has control characters
	}
	if h.Credential == "" && !p.Public && !p.Expires.IsZero() {
		h.Credential = unnamedCaller
	}
	if p.Claimed {
		h.Identity = "\x00" + p.Identity
	}
	h.Moderator = p.Allows(room, auth.Moderate) || p.Allows(room, auth.Admin)
	return h
}

// FreePlaceInRoom ends an unconnected session to free a place for an offer that a full room has
// refused. It reports whether it did, and returns when the place is free.
func (s *Sessions) FreePlaceInRoom(ctx context.Context, offer session.Labels) bool {
	a := AdmissionOf(offer)
	s.mu.Lock()
	// A publication keeps its place while any of its holders has connected.
	candidates := slices.DeleteFunc(s.stillUnconnected(a, offer.Room), func(other *Admission) bool {
		return slices.ContainsFunc(s.publications.holdersOf(other), (*Admission).isConnected)
	})
	victims := largestHolder(candidates, a)
	if len(victims) > 0 && a.publishes() {
		victims = append(victims, s.publications.holdersOf(victims[0])...)
	}
	return s.unlockAndEnd(ctx, victims)
}

// FreePlaceOnNode is FreePlaceInRoom for the node's limit on unconnected sessions.
func (s *Sessions) FreePlaceOnNode(ctx context.Context, offer session.Labels) bool {
	a, many := AdmissionOf(offer), manyUnconnectedViewers
	if a.publishes() {
		many = manyUnconnectedPublishers
	}
	s.mu.Lock()
	candidates := s.stillUnconnected(a, slices.Collect(maps.Keys(s.unconnected))...)
	if len(candidates) < many {
		candidates = nil
	}
	return s.unlockAndEnd(ctx, largestHolder(candidates, a))
}

func (a *Admission) publishes() bool { return a.publication.name != "" }

func (a *Admission) isConnected() bool { return a.connected != nil && a.connected() }

// stillUnconnected returns the unconnected sessions in the rooms that have the role of like, and
// forgets those that have connected. s.mu is held.
func (s *Sessions) stillUnconnected(like *Admission, rooms ...string) (list []*Admission) {
	for _, room := range rooms {
		for a := range s.unconnected[room] {
			if a.isConnected() {
				s.unconnected.remove(room, a)
			} else if a.publishes() == like.publishes() {
				list = append(list, a)
			}
		}
	}
	return list
}

// connectedByUser counts the sessions in a room that have connected.
func (s *Sessions) connectedByUser(room string) map[Participant]int {
	counts := s.leases.sessionsByUser(room)
	s.mu.Lock()
	defer s.mu.Unlock()
	for a := range s.unconnected[room] {
		if !a.isConnected() {
			counts[a.Participant()]--
		}
	}
	return counts
}

// largestHolder returns the oldest session of the holder with the largest share, or none if the
// newcomer may not displace it.
func largestHolder(candidates []*Admission, newcomer *Admission) []*Admission {
	if len(candidates) == 0 {
		return nil
	}
	var shares fairshare.Shares
	shares.Add(newcomer.holder)
	for _, a := range candidates {
		shares.Add(a.holder)
	}
	largest := slices.MaxFunc(candidates, func(a, b *Admission) int {
		return cmp.Or(shares.Of(a.holder)-shares.Of(b.holder), b.started.Compare(a.started))
	})
	if lead := shares.Of(largest.holder) - shares.Of(newcomer.holder); lead < 0 || lead == 0 && time.Since(largest.started) < staleOffer {
		return nil
	}
	return []*Admission{largest}
}

// unlockAndEnd releases s.mu, ends sessions and waits until they have released their places.
func (s *Sessions) unlockAndEnd(ctx context.Context, victims []*Admission) (freed bool) {
	var ends []func()
	for _, a := range victims {
		s.unconnected.remove(a.publication.room, a) // a concurrent offer needs another place
		end, cause := a.end, diagnosis.CauseNoICE
		if a.external {
			cause = diagnosis.CauseNoRTP
		}
		ends = append(ends, func() { end(cause) })
	}
	s.mu.Unlock()
	for _, end := range ends {
		end()
	}
	for _, a := range victims {
		select {
		case <-a.ended:
		case <-ctx.Done():
			return false
		}
	}
	return len(victims) > 0
}
