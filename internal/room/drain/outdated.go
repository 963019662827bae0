package drain

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/session"
)

// outdatedGrace is how long a node keeps all its viewers after its registry has become outdated.
const outdatedGrace = 10 * time.Second

// Run closes the revocable viewers of other nodes' rooms while this node misses revocations, until
// ctx is done. They can reconnect elsewhere, which the clients of this node's own rooms cannot.
func (d *Drainer) Run(ctx context.Context) {
	var outdated condition
	for d.cfg.Node.Clustered() && retry.Sleep(ctx, time.Second) == nil {
		if !outdated.heldFor(outdatedGrace, d.cfg.Node.Registry.Outdated() != nil, time.Now()) {
			continue
		}
		for _, s := range d.cfg.Sessions.List() {
			info := s.Info()
			if _, remote := d.cfg.Node.RemoteOwner(info.Labels.Room); remote && info.Role == session.RoleViewer && d.cfg.IsRevocable(s.Labels()) {
				s.Close(session.CauseDrained)
			}
		}
	}
}
