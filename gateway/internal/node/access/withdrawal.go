package access

import (
	"context"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
)

// withdrawn reports whether the bearer's credential would no longer admit its session or event
// stream, for another reason than a revocation.
func (a *Authority) withdrawn(b bearer, room string) bool {
	return a.withdrawnIn(b, lookupRoom(a.registry, room))
}

func (a *Authority) withdrawnIn(b bearer, room cluster.Room) bool {
	isRemoved := a.removals.voids(b, room.Name) && mustWait(room, b.identity)
	return isRemoved || !endsAnyway(b, room) && !a.stillAdmits(b, room)
}

// endsAnyway reports whether the bearer's token has expired or its room was deleted. Both end a
// session with their own cause.
func endsAnyway(b bearer, room cluster.Room) bool {
	_, joined := splitTokenID(b.tokenID)
	isOfFormerRoom := b.Joined && joined != unregistered && joined != generation(room)
	isExpired := !b.expires.IsZero() && !time.Now().Before(b.expires)
	return isOfFormerRoom || isExpired
}

// stillAdmits reports whether the bearer's root gives all the grants that it needs.
func (a *Authority) stillAdmits(b bearer, room cluster.Room) bool {
	showedNothing := b.tokenID == "" && !b.Public
	switch {
	case b.stored, a.isOpen(room) && b.StreamKey == "":
		return true
	case showedNothing: // the room was open
		return len(b.needs) == 0
	}
	p := Principal{TokenID: b.tokenID, Identity: b.identity, lineage: b.lineage}
	p.Grants = p.claims(room.Name, b.needs).Grants()
	p, err := a.checkRoot(p, room.Name, func() cluster.Room { return room })
	return err == nil && !slices.ContainsFunc(b.needs, func(g auth.Grant) bool { return !p.Allows(room.Name, g) })
}

// endWithdrawn ends the sessions and event streams under a key whose credentials are withdrawn.
func (a *Authority) endWithdrawn(key leaseKey) {
	rooms := map[string]cluster.Room{}
	a.leases.endIf(key, func(b bearer, name string) bool {
		room, known := rooms[name]
		if !known {
			room = lookupRoom(a.registry, name)
			rooms[name] = room
		}
		return a.withdrawnIn(b, room)
	})
}

// admitsAlike reports whether two versions of a room agree in every setting that checkRoot reads.
// Other changes, such as a cut of the program feed, then need not visit the room's sessions.
func admitsAlike(a, b cluster.Room) bool {
	sameGuests := a.Public == b.Public && a.PasswordHash == b.PasswordHash && slices.Equal(a.Guests, b.Guests)
	sameMembers := a.MemberProof == b.MemberProof && slices.Equal(a.Members, b.Members)
	return sameGuests && sameMembers
}

// followKeys ends the sessions and event streams of withdrawn keys, until ctx ends.
func (a *Authority) followKeys(ctx context.Context) {
	var due <-chan time.Time
	for {
		select {
		case <-a.keysChanged:
		case <-due:
		case <-ctx.Done():
			return
		}
		due = a.verifiers().nextChange() // first, so that no change falls between the two
		a.endWithdrawn(everyLease)
	}
}
