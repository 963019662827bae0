package access

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// JoinRequest asks for a room token.
type JoinRequest struct {
	Room           string
	Identity, Name string
	Credentials    Credentials
	Invite         string
	Previous       string // an earlier room token, whose publications and admission the new one keeps
	PassLock       bool   // a moderator asks for a token that passes the room's lock and waiting room
	// Password compares the caller's password with a hash, at the same cost if the
	// hash is empty. It is nil if the caller sent no password.
	Password func(hash string) (bool, error)
}

// Joined is the result of a join.
type Joined struct {
	Token, EventTicket string
	WaitingTicket      string // replaces the two above if the caller has to wait
	Identity, Name     string
	Expires            time.Time
	Grants             []auth.Grant
	Room               cluster.Room // the settings by which the caller was admitted
}

// join is one attempt to join a room.
type join struct {
	JoinRequest
	authority *Authority
	room      cluster.Room
	caller    Principal // of the bearer token; zero if callerErr is set
	callerErr error
	invite    Invite // valid if invited is set
	invited   bool
}

// Join exchanges a root credential for a room token, or renews one. A caller without
// valid credentials cannot tell from the refusal whether the room exists.
func (a *Authority) Join(ctx context.Context, req JoinRequest) (Joined, error) {
	if req.Identity != "" && !ValidIdentity(req.Identity) {
		return Joined{}, problem.InvalidField("identity is 1 to %d bytes, without control characters and without spaces around it.", MaxIdentity)
	}
	if err := CheckDisplayed("name", req.Name); err != nil {
		return Joined{}, err
	}
	j := &join{JoinRequest: req, authority: a}
	j.caller, j.callerErr = a.verify(ctx, req.Credentials)
	j.invited = req.Invite != "" && a.holds(ctx, func() (found bool) {
		j.invite, found = a.Invites.find(req.Room, req.Invite)
		return found
	})
	j.room = lookupRoom(a.registry, req.Room)
	if p, ok := j.renewal(); ok {
		return j.complete(ctx, p)
	}
	if p, ok := j.asParty(); ok {
		return j.issue(ctx, p)
	}
	p, err := j.admit()
	if err == nil && p.Claimed {
		err = j.checkClaim(p)
	}
	if err != nil {
		return Joined{}, err
	}
	p, continued := j.inherit(ctx, p)
	moderator := a.moderates(j.caller, j.Room)
	// Only on request: a backend may use a moderator's token to join its users.
	p.PassedLock = j.room.Locked && moderator && j.PassLock
	if j.room.Locked && !moderator && (!continued || !a.isPresent(ctx, p, j.Room)) {
		return Joined{}, errLocked
	}
	return j.complete(ctx, p)
}

// renewal returns the caller if it presented a renewable token of this room. A
// token from a key or JWT is renewed by presenting that again.
func (j *join) renewal() (Principal, bool) {
	p := j.caller
	m := p.bearer().method()
	if !p.Joined || j.Password != nil || len(p.roomGrants(j.Room)) == 0 ||
		j.Identity != "" && j.Identity != p.Identity || m == viaToken || m == viaCall {
		return p, false
	}
	p.Name, p.Since, p.Expires = cmp.Or(j.Name, p.Name), p.bearer().issued, time.Time{}
	if id, invited := m.invite(); invited {
		invite, valid := j.authority.Invites.get(j.Room, id)
		p.Expires = invite.Expires
		return p, valid && (j.Invite == "" || invite.matches(j.Invite))
	}
	return p, j.Invite == ""
}

// admit finds the root credential that lets the caller in.
func (j *join) admit() (Principal, error) {
	a := j.authority
	holder, tokenErr := j.withToken()
	proved := tokenErr == nil && !holder.Claimed
	// A token that proves the identity also vouches for a join by name, password or invite.
	guest := func(m method, can []auth.Grant, expires time.Time) Principal {
		p := j.guest(m, can, expires)
		if proved {
			p.lineage = holder.lineage
		}
		return p
	}
	switch {
	case j.Identity == "":
	case isMember(j.room, j.Identity) && a.Policy.ProofOf(j.room) == ProofName:
		return guest(viaMemberName, RoomGrants(), time.Time{}), nil
	case proved && (holder.Member || !containsAll(a.GuestGrants(j.room), holder.roomGrants(j.Room))):
		return holder, nil // a member, or a token that allows more than guests have
	case a.isOpen(j.room):
		return j.guest(viaOpenRoom, RoomGrants(), time.Time{}), nil
	case j.Password != nil:
		right, err := j.Password(j.room.PasswordHash)
		if right || err != nil {
			return guest(viaPassword(j.room.PasswordHash), a.GuestGrants(j.room), time.Time{}), err
		}
	}
	can := intersect(j.invite.Grants, a.GuestGrants(j.room))
	switch {
	case j.invited && len(can) > 0 && j.Identity != "":
		return guest(viaInvite(j.invite.ID), can, j.invite.Expires), nil
	case tokenErr == nil:
		return holder, nil
	case j.Identity == "" && (j.invited || !a.Enabled() || j.caller.Joined && len(j.caller.roomGrants(j.Room)) > 0):
		return Principal{}, errNoIdentity
	case !a.Enabled(), errors.Is(tokenErr, errNoCredentials), errors.Is(tokenErr, errRootGone):
		return Principal{}, errJoinRefused
	case j.callerErr != nil:
		return Principal{}, a.count(j.callerErr)
	default:
		return Principal{}, tokenErr
	}
}

// guest returns a new principal with the identity that the caller claims.
func (j *join) guest(m method, can []auth.Grant, expires time.Time) Principal {
	p := Principal{Joined: true, Claimed: true}
	p.TokenID, p.Identity, p.Name, p.Expires = newTokenID(m, j.room), j.Identity, j.Name, expires
	p.Grants = p.claims(j.Room, can).Grants()
	return p
}

// withToken derives a principal from the caller's key or JWT. The token proves its
// own identity; a moderator's token proves any.
func (j *join) withToken() (Principal, error) {
	root := j.caller
	can := root.roomGrants(j.Room)
	switch {
	case j.callerErr != nil:
		return Principal{}, j.callerErr
	case root.Joined || len(can) == 0:
		return Principal{}, errJoinRefused
	}
	p := j.guest(viaToken, can, root.Expires)
	p.Identity = cmp.Or(p.Identity, root.Identity)
	p.Claimed = p.Identity != root.Identity && !root.Allows(j.Room, auth.Moderate)
	p.Member = !p.Claimed && isMember(j.room, p.Identity)
	p.Parent, p.Static = new(root.asParent()), root.Static
	p.SignedBy = root.SignedBy
	if p.Identity == root.Identity || !root.Static { // the name of a key is not that of its users
		p.Name = cmp.Or(p.Name, root.Name)
	}
	switch {
	case p.Identity == "":
		return Principal{}, errNoIdentity
	case p.Claimed && isPersonal(root.Identity):
		return Principal{}, problem.InvalidField("identity is that of the token, or left out.")
	}
	return p, nil
}

// checkClaim decides whether the caller may have an identity that nothing proves.
func (j *join) checkClaim(p Principal) error {
	byName := p.bearer().method() == viaMemberName
	switch revoked := j.authority.revoked.coversIdentity(p.Identity, j.Room, time.Now()); {
	case revoked && byName:
		return errJoinRefused
	case revoked:
		return &problem.Error{Type: errJoinRefused.Type, Detail: "This identity is revoked."}
	case byName:
		return nil
	case isDeceptive(p.Identity):
		return problem.InvalidField("identity must be visible, without bidirectional overrides or line separators.")
	case resemblesMember(j.room, p.Identity):
		return &problem.Error{Type: "identity-reserved"}
	}
	return nil
}

// shownName returns p's name, unless the caller has chosen one that looks like another member.
func (j *join) shownName(p Principal) string {
	if j.Name != "" && visible(j.Name) != visible(p.Identity) && resemblesMember(j.room, j.Name) && !j.authority.moderates(j.caller, j.Room) {
		p.Name = ""
	}
	return displayName(p.Identity, p.Name)
}

// prepare sets the name and lifetime of p for signing. p.Expires is the end of the root
// credential, or zero.
func (j *join) prepare(ctx context.Context, p Principal) (Principal, error) {
	keys := j.authority.keys
	p.Name = j.shownName(p)
	// If no new key can be stored, an older one signs a shorter token.
	if err := keys.ensure(ctx, auth.MaxRoomLife); err != nil && !keys.lasts(time.Minute) {
		return p, err
	}
	p.Issued = time.Now().Truncate(time.Second)
	if limit := p.Issued.Add(auth.MaxRoomLife); p.Expires.IsZero() || p.Expires.After(limit) {
		p.Expires = limit
	}
	return p, nil
}

// issue signs the room token and its event ticket.
func (j *join) issue(ctx context.Context, p Principal) (Joined, error) {
	keys := j.authority.keys
	p, err := j.prepare(ctx, p)
	if err != nil {
		return Joined{}, err
	}
	token, minted, err := mint(keys.tokens, p, j.Room)
	if err != nil {
		return Joined{}, err
	}
	p.Expires = minted.Expires
	ticket, _, err := mint(keys.tickets, p, j.Room)
	return Joined{Token: token, EventTicket: ticket, Identity: p.Identity, Name: p.Name, Expires: p.Expires, Grants: p.roomGrants(j.Room), Room: j.room}, err
}
