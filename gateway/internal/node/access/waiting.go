package access

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

const (
	// callEndDelay is the time that all nodes get to close the connections of an ended call.
	callEndDelay = 5 * time.Second
	// removalDelay is the same for a removed participant, whose other tabs stay listed for up
	// to 10 s without a connection.
	removalDelay = callEndDelay + 10*time.Second
)

var (
	errNotAdmitted = &problem.Error{Type: "not-admitted"}
	errCallEnded   = &problem.Error{Type: "token-revoked", Detail: "The call has ended. Join again."}
	errRemoved     = &problem.Error{Type: "token-revoked", Detail: "A moderator has removed this participant. Join again."}
)

// HasWaitingRoom reports whether callers need a moderator's admission to the room.
func (a *Authority) HasWaitingRoom(room string) bool { return lookupRoom(a.registry, room).WaitingRoom }

// checkAdmitted returns an error if the room has a waiting room that p has not passed.
// Otherwise it returns p with the admission, which derived credentials then carry.
func (a *Authority) checkAdmitted(ctx context.Context, p Principal, name string) (Principal, error) {
	room := lookupRoom(a.registry, name)
	if !room.WaitingRoom {
		return p, nil
	}
	switch {
	case a.isAdmitted(p, name):
	case a.Enabled() && !p.Joined && isMember(room, p.Identity): // its HLS keys end with the membership
	case a.skipsWaiting(p, room):
		p.admit()
	case a.isPresent(ctx, p, name):
		p.ByPresence, p.onlyPresent = p.Claimed, true
		// Dated back, so that a removal that has not reached this node yet voids it too.
		p.Admitted = later(time.Now().Add(-callEndDelay), a.admissionsSince(p, name).Add(time.Nanosecond))
	case !a.holds(ctx, func() bool {
		current := lookupRoom(a.registry, name)
		return !current.WaitingRoom || a.skipsWaiting(p, current)
	}):
		return p, errNotAdmitted
	}
	return p, nil
}

// isAdmitted reports whether p was admitted to the room's current call, and not removed since.
func (a *Authority) isAdmitted(p Principal, room string) bool {
	return p.Admitted.After(a.admissionsSince(p, room))
}

// admissionsSince returns the time up to which p's admissions to the room are void, or zero.
func (a *Authority) admissionsSince(p Principal, room string) time.Time {
	since := later(CallEnded(a.registry, room), a.removals.last(p.bearer(), room))
	if p.ByPresence {
		return later(since, a.removals.lastOfAnyone(room))
	}
	return since
}

// skipsWaiting reports whether p may enter unasked: as a moderator or administrator, a
// proved member, or with the key of an encoder, which cannot wait and receives no media.
func (a *Authority) skipsWaiting(p Principal, room cluster.Room) bool {
	can := func(g auth.Grant) bool { return p.Allows(room.Name, g) }
	switch {
	case p.StreamKey != "":
		return true
	case !a.Enabled():
		return false
	case p.Joined:
		return p.Member
	default:
		return can(auth.Moderate) || can(auth.Admin) || isMember(room, p.Identity) || p.Static && can(auth.Publish) && !can(auth.Subscribe)
	}
}

// isPresent reports whether p is in the call already, as happens when the waiting room is
// switched on. Only sessions and listed participants count, because a moderator can remove
// those. One holder of a shared key does not vouch for the others, and connections from before
// the end of a call or a removal do not count.
func (a *Authority) isPresent(ctx context.Context, p Principal, room string) bool {
	participant, ended, removed := p.Participant(), CallEnded(a.registry, room), a.removals.last(p.bearer(), room)
	switch {
	case participant.person() == "":
		return false
	case a.leases.presentAfter(later(ended, removed), p.bearer(), room):
		return true
	default:
		return a.Present != nil && time.Since(ended) > callEndDelay && time.Since(removed) > removalDelay && a.Present(ctx, participant, room)
	}
}

// complete issues the room token of a join that has passed all other checks, or else a
// waiting ticket.
func (j *join) complete(ctx context.Context, p Principal) (Joined, error) {
	a := j.authority
	if a.removals.voids(p.bearer(), j.Room) { // renewals could outlast the record of the removal
		p.Admitted, p.PassedLock = time.Time{}, p.PassedLock && j.PassLock && a.moderates(j.caller, j.Room)
	}
	if p.ByPresence && !a.isAdmitted(p, j.Room) { // likewise
		p.Admitted = time.Time{}
	}
	mayAdmit := a.moderates(j.caller, j.Room) || a.Enabled() && j.caller.Allows(j.Room, auth.Admin) // a room token has neither grant
	joinsItself := p.Identity == j.caller.Identity
	if mayAdmit && (j.PassLock || joinsItself) { // a backend may use such a token to join its users
		p.admit()
	}
	p, err := a.checkAdmitted(ctx, p, j.Room)
	if err == nil {
		return j.issue(ctx, p)
	}
	if j.room.Locked {
		return Joined{}, errLocked
	}
	p.Waiting = time.Now()
	if p, err = j.prepare(ctx, p); err != nil {
		return Joined{}, err
	}
	ticket, minted, err := mint(a.keys.waiting, p, j.Room)
	return Joined{WaitingTicket: ticket, Identity: p.Identity, Name: p.Name, Expires: minted.Expires, Grants: p.roomGrants(j.Room)}, err
}

// inherit continues the caller's previous room token, if that is valid and was obtained in
// the same way. The new token keeps its ID, so that one removal revokes both, and it can replace
// the publications of the previous one.
func (j *join) inherit(ctx context.Context, p Principal) (_ Principal, continued bool) {
	if j.Previous == "" {
		return p, false
	}
	old, err := parse(ctx, j.authority.keys.tokens, j.Previous)
	if err == nil {
		old, err = j.authority.Check(old)
	}
	if err != nil || len(old.roomGrants(j.Room)) == 0 || old.Identity != p.Identity || old.Claimed != p.Claimed || old.bearer().method() != p.bearer().method() {
		return p, false
	}
	p.TokenID, p.Admitted, p.ByPresence = old.TokenID, old.Admitted, old.ByPresence
	return p, true
}

// Waiter returns the principal of a waiting ticket for the room. It has no rights there
// until it is passed to Admit.
func (a *Authority) Waiter(ctx context.Context, c Credentials, room string) (Principal, error) {
	if c.Kind == auth.NoCredentials {
		return Principal{}, errNoCredentials
	}
	p, err := parse(ctx, a.keys.waiting, c.Token)
	if errors.Is(err, auth.ErrInvalid) {
		err = &problem.Error{Type: "invalid-token", Detail: "Send the ticket from the 202 response of join as the bearer token."}
	}
	if err == nil {
		p, err = a.checkCurrent(ctx, p)
	}
	if err != nil {
		return Principal{}, a.count(err)
	}
	if err := a.Authorize(p, room, RoomGrants()...); err != nil {
		return Principal{}, err
	}
	switch {
	case !p.Waiting.After(CallEnded(a.registry, room)):
		return Principal{}, errCallEnded
	case !p.Waiting.After(a.removals.last(p.bearer(), room)):
		return Principal{}, errRemoved
	case lookupRoom(a.registry, room).Locked:
		return Principal{}, errLocked
	}
	return p, nil
}

// WaitingID returns the public ID under which the principal of a waiting ticket is listed.
// It differs between tickets with one token ID, so that a decision applies to only one.
func (p Principal) WaitingID() string {
	sum := sha256.Sum256(fmt.Append(nil, p.TokenID, p.Waiting.UnixNano()))
	return hex.EncodeToString(sum[:8])
}

// Admit returns the room token for the principal of a waiting ticket. All tokens of one
// ticket have the same ID.
func (a *Authority) Admit(ctx context.Context, p Principal, room string) (Joined, error) {
	p.Since, p.Waiting = p.bearer().issued, time.Time{}
	p.admit()
	return (&join{Room: room, authority: a, room: lookupRoom(a.registry, room)}).issue(ctx, p)
}

// waitingWarnings describes what a room's waiting room does that its other settings hide.
func (a *Authority) waitingWarnings(room cluster.Room) (warnings []string) {
	if room.WaitingRoom && !a.Enabled() {
		warnings = append(warnings, "Without authentication no client skips the waiting room, and any client of the control API can admit people, including itself.")
	}
	if room.WaitingRoom && a.Policy.IsPublic(room) {
		warnings = append(warnings, "The room is public, but anonymous viewers are refused while it has a waiting room.")
	}
	return warnings
}
