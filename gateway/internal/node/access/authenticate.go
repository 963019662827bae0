package access

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// Credentials are what a caller presented.
type Credentials struct {
	Kind  auth.Credentials
	Token string
	// EventTicket stands in for a room token where a browser cannot send a header.
	// Set it only for a room's events and messages.
	EventTicket string
}

// Authenticate returns the principal of a bearer token. Without authentication it
// ignores the token, because encoders send dummies, and allows everything.
func (a *Authority) Authenticate(ctx context.Context, c Credentials) (Principal, error) {
	if !a.Enabled() {
		return Principal{Grants: auth.Everything()}, nil
	}
	p, err := a.verify(ctx, c)
	return p, a.count(err)
}

// Authorize returns nil if p has one of the grants in the room. The error does not
// depend on whether the room exists.
func (a *Authority) Authorize(p Principal, room string, anyOf ...auth.Grant) error {
	switch {
	case slices.ContainsFunc(anyOf, func(g auth.Grant) bool { return p.Allows(room, g) }):
		a.NoteTenant(p, room)
		return nil
	case a.revoked.covers(p.bearer(), room, time.Now()):
		return errRevoked
	case isCallRoom(room) && !p.Joined && slices.Contains(RoomGrants(), anyOf[0]):
		return errCallRoom
	default:
		return MissingGrant(room, anyOf...)
	}
}

// IsRevoked reports whether p is revoked in a room, for access that needs no grant.
func (a *Authority) IsRevoked(p Principal, room string) bool {
	return a.revoked.covers(p.bearer(), room, time.Now())
}

// Enter authenticates and authorizes a caller that takes part in a room. A room
// with a password requires its room token even if authentication is off, and one with
// a waiting room requires an admission.
func (a *Authority) Enter(ctx context.Context, c Credentials, room string, anyOf ...auth.Grant) (Principal, error) {
	p, err := a.enter(ctx, c, room)
	if err != nil {
		return p, a.count(err)
	}
	if err := a.Authorize(p, room, anyOf...); err != nil {
		return p, err
	}
	return a.checkAdmitted(ctx, p, room)
}

// Offer is Enter for a new session. It also accepts stream keys, and admits anonymous viewers to
// a public room.
func (a *Authority) Offer(ctx context.Context, c Credentials, room string, grant auth.Grant) (p Principal, err error) {
	// A publisher's key counts in an open room too, so that deleting it stops the encoder.
	if a.isStreamKey(ctx, c.Token) && (grant == auth.Publish || a.Enabled()) {
		p, err = a.verifyForSession(ctx, c)
	} else {
		p, err = a.enter(ctx, c, room)
	}
	verified := err == nil
	if verified {
		err = a.Authorize(p, room, grant)
	}
	// An invalid or revoked token stays an error (RFC 6750 section 3.1), except
	// without authentication, where clients send dummies.
	anonymous := c.Kind == auth.NoCredentials || (verified || !a.Enabled()) && !errors.Is(err, errRevoked)
	if err != nil && anonymous && grant == auth.Subscribe && a.holds(ctx, func() bool { return a.Policy.IsPublic(lookupRoom(a.registry, room)) }) {
		return a.checkAdmitted(ctx, Principal{Principal{}.claims(room, []auth.Grant{grant}).Grants(), lineage{Public: true}}, room)
	}
	switch {
	case !verified:
		return p, a.count(err)
	case err != nil && p.StreamKey != "" && grant == auth.Publish:
		return p, explainOtherRoom(err, c.Token, room)
	case err != nil && grant == auth.Publish:
		return p, a.explainGuest(err, p, room)
	case err != nil:
		return p, err
	}
	return a.checkAdmitted(ctx, p, room)
}

func (a *Authority) enter(ctx context.Context, c Credentials, room string) (Principal, error) {
	const hint = "The room has a password: POST it to the room's join, and send the token that you get."
	p, err := a.verify(ctx, c)
	switch {
	case a.Enabled():
	case a.isOpen(lookupRoom(a.registry, room)):
		open := Principal{Grants: auth.Everything()}
		if len(p.roomGrants(room)) > 0 {
			open.Identity, open.Name, open.Claimed, open.GuestID = p.Identity, p.Name, true, p.TokenID
			open.Admitted, open.ByPresence = p.Admitted, p.ByPresence
		}
		return open, nil
	case errors.Is(err, errNoCredentials):
		err = &problem.Error{Type: errNoCredentials.Type, Detail: hint}
	case errors.Is(err, auth.ErrInvalid):
		err = &problem.Error{Type: "invalid-token", Detail: hint}
	}
	return p, err
}

// Resume is Authenticate for a request about a running session. It does not check
// the token's root, so that a client can still ask why its session has ended after a
// password change.
func (a *Authority) Resume(ctx context.Context, c Credentials) (Principal, error) {
	if !a.Enabled() {
		return Principal{Grants: auth.Everything()}, nil
	}
	p, err := a.parse(ctx, c)
	if err == nil {
		p, err = a.revoked.restrict(p)
	}
	return p, a.count(err)
}

// Verify returns the principal of a session's next token. Unlike Authenticate it requires one, a
// room token or stream key, even if authentication is off.
func (a *Authority) Verify(ctx context.Context, c Credentials) (Principal, error) {
	p, err := a.verifyForSession(ctx, c)
	if a.Enabled() {
		return p, a.count(err)
	}
	return p, err
}

// verify refuses stream keys: the grant publish would also let them join and read events.
func (a *Authority) verify(ctx context.Context, c Credentials) (Principal, error) {
	p, err := a.verifyForSession(ctx, c)
	if p.StreamKey != "" {
		return Principal{}, errOnlyPublish
	}
	return p, err
}

func (a *Authority) verifyForSession(ctx context.Context, c Credentials) (Principal, error) {
	p, err := a.parse(ctx, c)
	if err != nil {
		return Principal{}, err
	}
	if p.Joined || p.StreamKey != "" {
		p, err = a.checkCurrent(ctx, p)
	} else { // the current keys have just verified it
		p, err = a.revoked.restrict(p)
	}
	p.Name = displayName(p.Identity, p.Name)
	return a.barFromCalls(p), err
}

// parse establishes that the credentials are genuine and unexpired.
func (a *Authority) parse(ctx context.Context, c Credentials) (Principal, error) {
	switch {
	case c.Kind == auth.BadCredentials:
		return Principal{}, auth.ErrInvalid
	case c.Kind == auth.NoCredentials && c.EventTicket != "":
		return parse(ctx, a.keys.tickets, c.EventTicket)
	case c.Kind == auth.NoCredentials:
		return Principal{}, errNoCredentials
	case a.isStreamKey(ctx, c.Token):
		return a.parseStreamKey(ctx, c.Token)
	}
	// Stream keys and room tokens come first, so that they are never sent to the auth webhook.
	p, err := parse(ctx, a.keys.tokens, c.Token)
	v := a.verifiers()
	if v.All == nil || !errors.Is(err, auth.ErrInvalid) || errors.Is(err, auth.ErrRefused) {
		return p, err
	}
	p.Grants, err = v.All.Verify(ctx, c.Token)
	if err != nil {
		return Principal{}, explainRefusal(err)
	}
	p.SignedBy = p.Signer
	// A JWT may carry the ID of a static key, so compare the token itself.
	if _, known := v.Static.Lookup(p.TokenID); known {
		_, err := v.Static.Verify(ctx, c.Token)
		p.Static = err == nil
	}
	return p, nil
}

// count records rejected credentials for the metrics and returns err.
func (a *Authority) count(err error) error {
	if refusal, ok := errors.AsType[*problem.Error](err); err != nil && (!ok || refusal.Type != errNoCredentials.Type) {
		a.refused.Add(1)
	}
	return err
}

// CheckLock returns an error if the room is locked and p neither moderates it nor
// is in it. elsewhere reports whether p has a session on another node.
func (a *Authority) CheckLock(p Principal, room string, elsewhere func() bool) error {
	switch b := p.bearer(); {
	case !lookupRoom(a.registry, room).Locked, a.moderates(p, room):
	case p.PassedLock && !a.removals.voids(b, room):
	case a.leases.present(b, room):
	case time.Since(a.removals.last(b, room)) <= removalDelay, !elsewhere(): // as in isPresent
		return errLocked
	}
	return nil
}

// CheckChatLock is CheckLock for a room's events, messages and participants. An administrator, who
// could open the lock, passes it. Without authentication every client is one, unless it has a room
// token or isTrusted is false.
func (a *Authority) CheckChatLock(p Principal, room string, isTrusted bool, elsewhere func() bool) error {
	administers := p.Allows(room, auth.Admin) && p.GuestID == "" && isTrusted
	if !administers && a.CheckLock(p, room, elsewhere) != nil {
		return errChatLocked
	}
	return nil
}

// moderates is false without authentication, where the lock applies to all callers.
func (a *Authority) moderates(p Principal, room string) bool {
	return a.Enabled() && p.Allows(room, auth.Moderate)
}
