package drain

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

const (
	// outdatedGrace is how long a node keeps all its viewers after its registry has become outdated.
	outdatedGrace = 10 * time.Second
	// diskGrace is how long a node that still follows the registry keeps its rooms while its disk fails.
	diskGrace = 10 * time.Second
	// followInterval is how often an outdated node asks who owns the rooms of its sessions.
	followInterval = 5 * time.Second
)

// Run limits the harm of a failing disk or an outdated registry, until ctx is done. The node hands over
// its rooms. While it misses revocations, it also ends the revocable viewers of other nodes' rooms,
// which can reconnect elsewhere. Its publishers stay.
func (d *Drainer) Run(ctx context.Context) {
	var outdated, failing, unfollowed condition
	n := d.cfg.Node
	for n.Clustered() && retry.Sleep(ctx, time.Second) == nil {
		now, isOutdated := time.Now(), n.Registry.Outdated() != nil
		isFailing := failing.heldFor(diskGrace, n.HasDiskFault(), now)
		if outdated.heldFor(outdatedGrace, isOutdated, now) {
			d.endRevocableViewers()
		}
		if !n.Accepting() || n.IsCutOff() { // a drain moves the rooms itself
			continue
		}
		if (isOutdated || isFailing) && len(d.cfg.Owner.Rooms()) > 0 {
			d.cfg.Log.Warn("this node hands over its rooms, because it cannot store the registry", "rooms", len(d.cfg.Owner.Rooms()))
			d.cfg.moveAll(ctx, d.cfg.Owner.Rooms())
		}
		if unfollowed.heldFor(followInterval, isOutdated, now) {
			unfollowed = condition{}
			d.followOwners(ctx)
		}
	}
}

func (d *Drainer) endRevocableViewers() {
	viewers, _ := byRole(d.cfg.Sessions.List())
	for _, s := range viewers {
		if _, remote := d.cfg.Node.RemoteOwner(s.Labels().Room); remote && d.cfg.IsRevocable(s.Labels()) {
			d.cfg.endViewer(s, checkWait)
		}
	}
}

// followOwners learns the current owners of the rooms with sessions here from the results of writes, which
// an outdated node still gets. A room with a publisher gets a new owner if it has lost its own.
func (d *Drainer) followOwners(ctx context.Context) {
	hasPublisher := map[string]bool{}
	for _, s := range d.cfg.Sessions.List() {
		info := s.Info()
		hasPublisher[info.Labels.Room] = hasPublisher[info.Labels.Room] || info.Role == session.RolePublisher
	}
	for room, isPublished := range hasPublisher {
		if isPublished {
			_ = d.cfg.Placer.Assign(ctx, room) // the next round tries again
		} else {
			_, _ = d.cfg.Owner.Current(ctx, room) // likewise
		}
	}
}
