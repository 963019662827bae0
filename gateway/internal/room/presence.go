package room

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strconv"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
)

// pathPresent asks a room's owner whether a participant has a session in the room.
const pathPresent = "/node/present"

// Present reports whether the caller has a session in the room on another node. Only the
// room's owner knows that, so an edge asks it.
func (p *Participants) Present(ctx context.Context, caller access.Participant, room string) (present bool, err error) {
	owner, remote := p.node.RemoteOwner(room)
	if !remote {
		return p.PresentElsewhere(ctx, caller, room), nil
	}
	query := url.Values{"room": {room}, "key": {caller.Key}, "identity": {caller.Identity}, "claimed": {strconv.FormatBool(caller.Claimed)}}
	if err := p.rpc.Query(ctx, owner, pathPresent, query, &present); err != nil {
		return false, errors.Join(noderpc.ErrUnreachable, err)
	}
	return present, nil
}

// servePresent handles pathPresent.
func (p *Participants) servePresent(ctx context.Context, query url.Values) (any, error) {
	room := query.Get("room")
	if !p.node.Owns(room) {
		return nil, noderpc.ErrNotOwner
	}
	caller := access.Participant{Key: query.Get("key"), Identity: query.Get("identity"), Claimed: query.Get("claimed") == "true"}
	state, _ := p.hub.State(room)
	isLocal := caller.Key != "" && slices.ContainsFunc(state.Sessions, func(s events.Session) bool {
		if s.Identity != caller.Identity {
			return false
		}
		found, running := p.local.Participant(s.Session)
		return running && found == caller
	})
	return isLocal || p.PresentElsewhere(ctx, caller, room), nil
}
