package access

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// DefaultGuestGrant is what the password or an invite of a new room gives.
const DefaultGuestGrant = auth.Subscribe

// GuestGrants returns the grants that the room's password or an invite gives.
func (a *Authority) GuestGrants(room cluster.Room) []auth.Grant {
	switch {
	case len(room.Guests) > 0:
		return filter(RoomGrants(), func(g auth.Grant) bool { return slices.Contains(room.Guests, string(g)) })
	case room.Revision != 0 && a.isMeeting(room): // 0.6.0 and older stored no default
		return RoomGrants()
	default:
		return []auth.Grant{DefaultGuestGrant}
	}
}

// isMeeting reports whether a room is private and has no encoder or camera that a guest could displace.
func (a *Authority) isMeeting(room cluster.Room) bool {
	has := func(kind cluster.ItemKind) bool { return len(a.registry.Items(kind, room.Name)) > 0 }
	return !a.Policy.IsPublic(room) && !has(cluster.StreamKeyItem) && !has(cluster.SourceItem)
}

// guestsRemedy says how to let a room's guests publish.
func guestsRemedy(room string) string {
	return fmt.Sprintf("To let them publish, an administrator runs `sluice rooms update %s --guests publish,subscribe`.", room)
}

// explainGuest adds the remedy to the error of a guest that may not publish because of the room's setting.
func (a *Authority) explainGuest(err error, p Principal, room string) error {
	m := p.bearer().method()
	_, invited := m.invite()
	isGuest := (invited || strings.HasPrefix(string(m), passwordPrefix)) && p.Allows(room, auth.Subscribe)
	refusal, ok := errors.AsType[*problem.Error](err)
	if !ok || !isGuest || slices.Contains(a.GuestGrants(lookupRoom(a.registry, room)), auth.Publish) {
		return err
	}
	return &problem.Error{Type: refusal.Type, Scope: refusal.Scope, Detail: refusal.Detail + " The guests of this room can only watch. " + guestsRemedy(room)}
}
