package access

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

const (
	inviteTable       = "invite"
	defaultInviteLife = 7 * 24 * time.Hour
	maxInviteDays     = 366
	maxInvites        = 1000 // unexpired, per room
)

var errTooManyInvites = &problem.Error{Type: "too-many-invites"}

// Invite is a revocable secret that admits guests to one room. The registry stores it as JSON.
type Invite struct {
	ID      string       `json:"id"`
	Name    string       `json:"name,omitempty"`
	Creator string       `json:"creator,omitempty"`
	Grants  []auth.Grant `json:"grants"`
	Created time.Time    `json:"created"`
	Expires time.Time    `json:"expires"`
	Digest  []byte       `json:"digest"` // SHA-256 of the secret
}

func (i Invite) matches(secret string) bool {
	sum := sha256.Sum256([]byte(secret))
	return subtle.ConstantTimeCompare(sum[:], i.Digest) == 1
}

// Invites manages the invites of all rooms.
type Invites struct {
	registry    *cluster.Node
	guestGrants func(cluster.Room) []auth.Grant
}

// Prepare validates and returns a new invite and its secret. It can have the room's
// guest grants; unless its creator is an administrator, only those that the creator
// has. Nil grants select all of these, and a nil expiry selects a week.
func (s *Invites) Prepare(creator Principal, room, name string, grants []auth.Grant, expires *time.Time) (invite Invite, secret string, err error) {
	now := time.Now().UTC()
	settings := lookupRoom(s.registry, room)
	allowed := s.guestGrants(settings)
	if settings.Revision == 0 && grants != nil { // the invite registers the room, with these guests
		allowed = RoomGrants()
	}
	own := filter(allowed, func(g auth.Grant) bool { return creator.Allows(room, auth.Admin) || creator.Allows(room, g) })
	if len(own) == 0 {
		return invite, "", MissingGrant(room, append(allowed, auth.Admin)...)
	}
	if grants == nil {
		grants = own
	}
	until, expiryErr := secretExpiry(now, expires)
	invite = Invite{
		Name: name, Creator: creator.Identity, Grants: intersect(allowed, grants),
		Created: now, Expires: until,
	}
	if err := CheckDisplayed("name", name); err != nil {
		return invite, "", err
	}
	switch {
	case slices.Contains(grants, auth.Publish) && !slices.Contains(allowed, auth.Publish):
		return invite, "", problem.InvalidField("The guests of this room can only watch. %s", guestsRemedy(room))
	case len(grants) == 0 || !containsAll(own, grants):
		return invite, "", problem.InvalidField("grants must be one or more of %q, which the room's guests and this token allow.", own)
	case expiryErr != nil:
		return invite, "", expiryErr
	case len(s.registry.Entries(inviteTable, inviteKey(room, ""), "", maxInvites)) >= maxInvites:
		return invite, "", errTooManyInvites
	}
	invite.ID, secret = newGuestSecret()
	sum := sha256.Sum256([]byte(secret))
	invite.Digest = sum[:]
	return invite, secret, nil
}

// secretExpiry validates the requested expiry of an invite or a recording link. Nil selects a week.
func secretExpiry(now time.Time, requested *time.Time) (time.Time, error) {
	if requested == nil {
		requested = new(now.Add(defaultInviteLife))
	}
	expires := requested.UTC().Truncate(time.Second) // as in a token
	if !expires.After(now) || expires.After(now.AddDate(0, 0, maxInviteDays)) {
		return expires, problem.InvalidField("expires must be in the future, by at most %d days.", maxInviteDays)
	}
	return expires, nil
}

// Store adds an invite to a registered room. It is deleted with the room.
func (s *Invites) Store(ctx context.Context, room string, invite Invite) error {
	value, err := json.Marshal(invite)
	if err != nil {
		return fmt.Errorf("access: encode an invite: %w", err)
	}
	entry := cluster.Entry{Table: inviteTable, Key: inviteKey(room, invite.ID), Room: room, Value: value, Expires: invite.Expires}
	return putWithinLimit(ctx, s.registry, entry, inviteKey(room, ""), maxInvites, errTooManyInvites)
}

// List returns up to limit unexpired invites of a room whose IDs sort after the given one.
func (s *Invites) List(room, after string, limit int) []Invite {
	var invites []Invite
	for _, entry := range s.registry.Entries(inviteTable, inviteKey(room, ""), inviteKey(room, after), limit) {
		if invite, ok := decodeInvite(entry, true); ok {
			invites = append(invites, invite)
		}
	}
	return invites
}

// Delete revokes an invite, the tokens that came from it and their sessions.
func (s *Invites) Delete(ctx context.Context, room, id string) error {
	err := s.registry.DeleteEntry(ctx, cluster.Request{}, inviteTable, inviteKey(room, id))
	if errors.Is(err, cluster.ErrNotFound) || errors.Is(err, cluster.ErrInvalid) {
		return &problem.Error{Type: "invite-not-found"}
	}
	return err
}

func (s *Invites) get(room, id string) (Invite, bool) {
	return decodeInvite(s.registry.Entry(inviteTable, inviteKey(room, id)))
}

// find returns the invite that a secret belongs to.
func (s *Invites) find(room, secret string) (Invite, bool) {
	id, _, _ := strings.Cut(secret, ".")
	invite, ok := s.get(room, id)
	return invite, ok && invite.matches(secret)
}

func decodeInvite(entry cluster.Entry, found bool) (invite Invite, ok bool) {
	ok = found && json.Unmarshal(entry.Value, &invite) == nil
	return invite, ok
}

func inviteKey(room, id string) string { return room + "/" + id }
