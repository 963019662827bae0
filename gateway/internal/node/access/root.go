package access

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
)

// syncTimeout limits the wait for the leader before a refusal.
const syncTimeout = 2 * time.Second

// Check returns p with only the rights that its root credential has now. It fails
// if p or its root was revoked, or if the root no longer exists.
func (a *Authority) Check(p Principal) (Principal, error) {
	name, _ := p.Room()
	p, err := a.checkRoot(p, name, func() cluster.Room { return lookupRoom(a.registry, name) })
	if err != nil {
		return Principal{}, err
	}
	return a.revoked.restrict(p)
}

// checkRoot is Check without revocations. settings returns those of the room that p is for.
func (a *Authority) checkRoot(p Principal, name string, settings func() cluster.Room) (Principal, error) {
	switch {
	case !a.verifiers().trusts(p.SignedBy):
		return Principal{}, errRootGone
	case p.Joined:
		can, err := a.rootGrants(p, settings())
		if err != nil {
			return Principal{}, err
		}
		p.Grants = p.claims(name, intersect(p.roomGrants(name), can)).Grants()
	case p.Static:
		key, ok := a.verifiers().staticKey(p.TokenID)
		if !ok {
			return Principal{}, errRootGone
		}
		p.Grants = key
	case p.StreamKey != "":
		key, ok := a.StreamKeys.get(name, p.StreamKey)
		if !ok {
			return Principal{}, errNoStreamKey
		}
		p.keyCreator = key.Creator
	case p.Public && !a.Policy.IsPublic(settings()):
		return Principal{}, errNoCredentials
	}
	return p, nil
}

// CheckAgain is Check for the caller of a running request, which may have needed no credentials.
// A token that has expired since is accepted.
func (a *Authority) CheckAgain(p Principal) (Principal, error) {
	if p.Public || !a.Enabled() && !p.Joined {
		return p, nil
	}
	return a.Check(p)
}

// checkCurrent is Check for a credential that another node may have just issued.
func (a *Authority) checkCurrent(ctx context.Context, p Principal) (checked Principal, err error) {
	a.verifiers().KeySet.Await(ctx, p.SignedBy)
	_, stale := a.evaluate(ctx, func() bool {
		checked, err = a.Check(p)
		return err == nil || errors.Is(err, errRevoked)
	})
	return checked, cmp.Or(stale, err)
}

// holds evaluates a condition on the registry. If it is false, holds catches up
// with the leader and evaluates it again, so that a password, invite or public room
// works on every node as soon as its write is acknowledged.
func (a *Authority) holds(ctx context.Context, condition func() bool) bool {
	result, _ := a.evaluate(ctx, condition)
	return result
}

// evaluate is like holds, but returns cluster.ErrNoLeader if the node cannot catch up. It is
// for credentials that the cluster has signed, which a client discards after a 401.
func (a *Authority) evaluate(ctx context.Context, condition func() bool) (bool, error) {
	if condition() {
		return true, nil
	}
	if len(a.registry.Members()) < 2 {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	if a.catchUp(ctx) != nil {
		return false, cluster.ErrNoLeader
	}
	return condition(), nil
}

// rootGrants returns what the root of a room token allows now.
func (a *Authority) rootGrants(p Principal, room cluster.Room) ([]auth.Grant, error) {
	// A token for an unregistered room stays valid when the room is registered,
	// unless any caller could have had one and the room now has a password.
	m, joined := splitTokenID(p.TokenID)
	if joined != generation(room) && (joined != unregistered || m == viaOpenRoom && room.PasswordHash != "") {
		return nil, auth.ErrExpired
	}
	if m == viaCall {
		return partyGrants(p, room)
	}
	if p.Member && !isMember(room, p.Identity) ||
		(p.Claimed || m != viaToken) && a.Policy.ProofOf(room) == ProofToken && resemblesMember(room, p.Identity) {
		return nil, errRootGone
	}
	can, valid := RoomGrants(), true
	var key Principal
	if p.Static {
		key.Grants, valid = a.verifiers().staticKey(p.Parent.TokenID)
		if !valid {
			return nil, errRootGone
		}
	}
	switch id, invited := m.invite(); {
	case m == viaMemberName:
		valid = isMember(room, p.Identity)
	case m == viaOpenRoom:
		valid = a.isOpen(room)
	case m == viaToken && p.Static:
		can = key.roomGrants(room.Name)
	case m == viaToken: // not renewable, and it expires with the JWT or webhook token
	case invited:
		_, valid = a.Invites.get(room.Name, id)
		can = a.GuestGrants(room)
	default:
		can, valid = a.GuestGrants(room), room.PasswordHash != "" && m == viaPassword(room.PasswordHash)
	}
	if !valid {
		return nil, errRootGone
	}
	return can, nil
}

// isOpen reports whether the room requires no credentials at all.
func (a *Authority) isOpen(room cluster.Room) bool { return !a.Enabled() && room.PasswordHash == "" }
