package room

import (
	"context"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// Kick removes a listed participant and revokes its token in the room, which also ends
// the sessions of that token. It runs on the room's owner. The error may be
// events.ErrNoParticipant.
func (p *Participants) Kick(ctx context.Context, by access.Principal, room, id string) error {
	credential, err := p.hub.Remove(room, id, events.CauseKicked)
	if err != nil {
		return err
	}
	defer p.local.TrimKicks(ctx, by, room)
	return p.local.KickToken(ctx, room, credential.Token)
}
