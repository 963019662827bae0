package access

import (
	"maps"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// reservationTime is how long a publication stays reserved for a publisher that dropped out.
const reservationTime = 30 * time.Second

var errPublicationHeld = &problem.Error{
	Type:   "publication-busy",
	Detail: "Another participant holds this publication or has just dropped from it. Publish to the URL that join returned, or under another name. To take over your own, join with its room token as `previous`.",
}

var errPublicationStored = &problem.Error{
	Type:   "publication-busy",
	Detail: "This publication belongs to a source or the mix of the room. Publish under another name.",
}

type publicationKey struct{ room, name string }

type reservation struct {
	holder Participant
	until  time.Time
}

// publications records which participants hold which publication names. It
// restricts room tokens only; the SFU decides between the operator's own tokens.
// The lock of Sessions guards it.
type publications struct {
	holders  multimap[publicationKey, *Admission]
	reserved map[publicationKey]reservation
	swept    time.Time
}

func newPublications() *publications {
	return &publications{holders: multimap[publicationKey, *Admission]{}, reserved: map[publicationKey]reservation{}}
}

// reservedForMember reports whether a publication name belongs to a member other than identity.
func reservedForMember(room cluster.Room, identity, publication string) bool {
	if isMember(room, identity) && ownsPublication(identity, publication) {
		return false
	}
	return slices.ContainsFunc(room.Members, func(member string) bool { return ownsPublication(member, publication) })
}

// checkName returns an error if the room keeps a publication's name from a room token.
func (s *Sessions) checkName(a *Admission, room cluster.Room) error {
	if !a.publishes() || !a.bearer.Joined {
		return nil
	}
	name := a.publication.name
	if reservedForMember(room, a.bearer.identity, name) {
		return &problem.Error{Type: "publication-reserved"}
	}
	if _, isSource := s.registry.Item(cluster.SourceItem, a.publication.room, name); isSource || room.Mix != nil && room.Mix.Name == name {
		return errPublicationStored
	}
	return nil
}

// mayReplace reports whether the offer may take a publication from its holder.
func (a *Admission) mayReplace(holder Participant) bool {
	b := a.bearer
	if !b.hasRoomToken() {
		return true
	}
	isSame := b.identity == holder.Identity
	if b.Claimed && b.method() != viaMemberName { // any guest can claim any identity
		isSame = b.participant() == holder
	}
	return (isSame || a.replace) && (!b.Claimed || holder.Claimed)
}

// displaces reports whether the offer takes precedence over a guest's that has not
// connected, so that offers alone cannot block another participant's name.
func (a *Admission) displaces(holder *Admission) bool {
	return holder.bearer.Claimed && !ownsPublication(holder.bearer.identity, a.publication.name) &&
		(!a.bearer.Claimed || ownsPublication(a.bearer.identity, a.publication.name)) && !holder.connected()
}

// holdersOf returns the sessions that hold the same publication as a. A viewer has none.
func (p *publications) holdersOf(a *Admission) []*Admission {
	return slices.Collect(maps.Keys(p.holders[a.publication]))
}

// available reports whether the offer may have its publication.
func (p *publications) available(a *Admission, now time.Time) bool {
	for holder := range p.holders[a.publication] {
		if !a.mayReplace(holder.Participant()) && !a.displaces(holder) {
			return false
		}
	}
	r := p.reserved[a.publication]
	return !now.Before(r.until) || a.mayReplace(r.holder)
}

// hold registers a new session and returns the functions that end evicted ones. An
// earlier offer that may not replace the new one would otherwise do so by connecting later.
func (p *publications) hold(a *Admission, now time.Time) (evicted []func(diagnosis.Cause)) {
	if !p.available(a, now) { // it was taken while the offer was being read
		return append(evicted, a.end)
	}
	for holder := range p.holders[a.publication] {
		if !holder.mayReplace(a.Participant()) && !holder.connected() {
			evicted = append(evicted, holder.end)
		}
	}
	p.holders.add(a.publication, a)
	return evicted
}

// release ends a session's hold, and reserves the name if its publisher may return.
func (p *publications) release(a *Admission, cause diagnosis.Cause, now time.Time) {
	if _, held := p.holders[a.publication][a]; !held {
		return
	}
	p.holders.remove(a.publication, a)
	if now.Sub(p.swept) > reservationTime {
		p.swept = now
		maps.DeleteFunc(p.reserved, func(_ publicationKey, r reservation) bool { return !now.Before(r.until) })
	}
	if a.bearer.stored || a.external && !a.isConnected() {
		return // the registry keeps the name, or it never had media
	}
	switch cause {
	case diagnosis.CauseKicked, diagnosis.CauseRevoked, diagnosis.CauseRoomEnded, diagnosis.CauseReplaced, diagnosis.CauseBusy:
		return
	case diagnosis.CauseNoICE, diagnosis.CausePrivateAddress, diagnosis.CauseICERefused, diagnosis.CauseRelayRefused, diagnosis.CauseOneWay,
		diagnosis.CauseDTLSTimeout, diagnosis.CauseDTLSFailed, diagnosis.CauseNoProfile, diagnosis.CauseFingerprint:
		return // it never connected
	case diagnosis.CauseDeleted, diagnosis.CausePeerClosed, diagnosis.CauseExpired:
		// A guest that leaves, or whose token cannot be continued, frees the name. Encoders also send DELETE before they reconnect.
		if a.bearer.Claimed {
			return
		}
	default:
	}
	p.reserved[a.publication] = reservation{a.Participant(), now.Add(reservationTime)}
}
