package room

import (
	"cmp"
	"context"
	"net/url"
	"slices"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// pathParticipant returns the access.Participant of a session, or null.
	pathParticipant = "/node/participant"
	// maxLookups limits the remote sessions of one identity that an offer examines.
	maxLookups = 32
)

// Participants identifies the participants behind a room's sessions. These can be on
// other nodes: viewers on edges, and publishers after a move. The room's log shows
// only their identities, so the owner queries their nodes.
type Participants struct {
	node  *node.Node
	rpc   *noderpc.RPC
	local *access.Sessions
	sfu   *sfu.Rooms
	hub   *events.Hub
}

// NewParticipants returns a Participants and registers its RPC handler.
func NewParticipants(n *node.Node, rpc *noderpc.RPC, local *access.Sessions, rooms *sfu.Rooms, hub *events.Hub) *Participants {
	rpc.HandleQuery(pathParticipant, func(_ context.Context, query url.Values) (any, error) {
		if p, known := local.Participant(query.Get("session")); known {
			return p, nil
		}
		return nil, nil
	})
	p := &Participants{node: n, rpc: rpc, local: local, sfu: rooms, hub: hub}
	rpc.HandleQuery(pathPresent, p.servePresent)
	return p
}

// lookup returns the participant of a session on any node, or false if the session
// has ended. If its node does not respond, the result matches no caller.
func (p *Participants) lookup(ctx context.Context, session, identity string) (access.Participant, bool) {
	if p.node.IsLocalSession(session) || !p.node.Clustered() {
		return p.local.Participant(session)
	}
	var found *access.Participant
	switch err := p.rpc.Query(ctx, node.OfSession(session), pathParticipant, url.Values{"session": {session}}, &found); {
	case err != nil:
		return access.Participant{Identity: identity}, true
	case found == nil:
		return access.Participant{}, false
	}
	return *found, true
}

// IsListed is like events.Hub.HasParticipant, but ignores participants whose token is revoked.
// Those stay in the list for some seconds if they had no stream at that moment.
func (p *Participants) IsListed(room, id, owner string) bool {
	return slices.ContainsFunc(p.hub.Credentials(room, id, owner), func(c events.Credential) bool { return !p.local.IsRevoked(room, c.Token) })
}

// mayReturn reports whether a user has just dropped out of a locked room, and is not revoked.
func (p *Participants) mayReturn(room, owner string) bool {
	c, isAbsent := p.hub.Absent(room, owner)
	return isAbsent && !p.local.IsRevoked(room, c.Token)
}

// PresentElsewhere reports whether the caller is a listed participant of the room, may return to
// it, or has a session in it on another node. Anonymous callers cannot be distinguished: they
// count as present while anonymous sessions are moving off a draining node.
func (p *Participants) PresentElsewhere(ctx context.Context, caller access.Participant, room string) bool {
	if p.IsListed(room, "", caller.Key) || p.mayReturn(room, caller.Key) {
		return true
	}
	if !p.node.Clustered() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, noderpc.QueryTimeout)
	defer cancel()
	lookups := 0
	state, _ := p.hub.State(room)
	return slices.ContainsFunc(state.Sessions, func(s events.Session) bool {
		if s.Identity != caller.Identity || s.Claimed && !caller.Claimed || p.node.IsLocalSession(s.Session) || lookups == maxLookups {
			return false
		}
		if caller.Identity == "" {
			m, known := p.node.Member(node.OfSession(s.Session))
			return known && m.State == cluster.Draining
		}
		lookups++
		found, running := p.lookup(ctx, s.Session, s.Identity)
		return running && found == caller
	})
}

// provedIdentities returns the proved identities among a room's sessions and listed participants.
func (p *Participants) provedIdentities(room string) map[string]bool {
	proved := map[string]bool{}
	state, _ := p.hub.State(room)
	for _, s := range state.Sessions {
		proved[s.Identity] = proved[s.Identity] || !s.Claimed
	}
	for _, listed := range p.hub.Participants(room) {
		proved[listed.Identity] = proved[listed.Identity] || !listed.Claimed
	}
	return proved
}

// RemoteHolders returns the participant, if any, that publishes the offer's
// publication on another node. Only room tokens are checked against it.
func (p *Participants) RemoteHolders(ctx context.Context, caller access.Principal, offer access.Target) []access.Participant {
	if offer.Action != auth.Publish || !caller.Joined && caller.GuestID == "" {
		return nil
	}
	if pub, _, err := FindPublication(p.sfu, offer.Room, cmp.Or(offer.Publication, access.MainPublication)); err == nil && len(pub.Path) > 0 {
		if holder, running := p.lookup(ctx, pub.Session, pub.Identity); running {
			return []access.Participant{holder}
		}
	}
	return nil
}
