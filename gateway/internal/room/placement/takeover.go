package placement

import (
	"context"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// A publisher stays connected when its room gets another owner, whether by a move or because this node
// was declared dead. Closing it would make a suspected failure a real one.

// transferCheckInterval is how often this node asks whether its publishers in other nodes' rooms are still in use.
const transferCheckInterval = 2500 * time.Millisecond

// offerPublishers asks a room's owner to pull the local publishers. If the owner took the room while this
// node was absent, it first closes those whose names have another publisher there.
func (o *Owner) offerPublishers(ctx context.Context, owner cluster.Owner) {
	name, wasTakenOver := owner.Room, o.wasTakenOver(owner.Room)
	var err error
	if wasTakenOver {
		_, err = o.closeDisplaced(ctx, name, owner.Node, diagnosis.CauseSuperseded, func(string) bool { return true })
	}
	hasPublishers := len(room.Publishers(o.sessions, name)) > 0
	if err == nil && hasPublishers {
		err = o.askToPull(ctx, name, owner.Node)
	}
	if err != nil {
		o.log.Warn("the room's owner does not pull the local publishers yet", "room", name, "node", owner.Node, "err", err)
		o.retryLater(name)
		return
	}
	if wasTakenOver {
		o.recordings.Leave(name) // the owner has started its own
	}
	if !hasPublishers {
		o.owned.forget(name)
		return
	}
	o.owned.markTransferred(name, owner.Epoch)
	if wasTakenOver {
		o.log.Info("publishers handed to the node that took their room", "room", name, "node", owner.Node)
		o.reannounce(name)
	}
}

// askToPull makes a room's owner pull the local publishers.
func (o *Owner) askToPull(ctx context.Context, name, owner string) error {
	return o.rpc.CallWithin(ctx, noderpc.CallTimeout, owner, pathAdopt, adoptRequest{Room: name, From: o.node.ID, Moved: true})
}

// closeDisplaced ends the local publishers whose names have another live publisher on the room's
// owner, and waits for their end. Otherwise one name would have two publishers. isDue is called with
// the public ID of each, and spares it by returning false. isMissing reports that the owner does not have
// the name of a live local publisher at all.
func (o *Owner) closeDisplaced(ctx context.Context, name, owner string, cause diagnosis.Cause, isDue func(id string) bool) (isMissing bool, err error) {
	publishers := room.Publishers(o.sessions, name)
	if len(publishers) == 0 {
		return false, nil
	}
	local, _ := o.sfu.Info(name) // a room that has just ended has no publications
	remote, err := room.InfoOn(ctx, o.rpc, owner, name)
	if err != nil {
		return false, err
	}
	for _, s := range publishers {
		id := session.PublicID(s.ID())
		i := slices.IndexFunc(local.Publications, func(p sfu.PublicationInfo) bool { return p.Session == id })
		if i < 0 {
			continue
		}
		j := slices.IndexFunc(remote.Publications, func(p sfu.PublicationInfo) bool { return p.Name == local.Publications[i].Name && p.Live })
		isMissing = isMissing || j < 0 && local.Publications[i].Live
		if j < 0 || o.node.IsLocalSession(remote.Publications[j].Session) || !isDue(id) {
			continue
		}
		o.log.Warn("publisher closed: its name has another publisher on the room's owner", "room", name, "session", id, "node", owner)
		s.Close(cause)
		select {
		case <-s.Done():
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
	return isMissing, nil
}

// watchTransfers compares the local publishers in other nodes' rooms with what the owners have, until ctx is done.
//
// It closes those that an owner has replaced. It spares each for one round, because a client that has moved
// closes its old session itself, and would otherwise report it as lost. It offers again those that an owner
// lacks, because an owner stops pulling from a node that it cannot reach for some time.
func (o *Owner) watchTransfers(ctx context.Context) {
	var spared map[string]bool
	for o.node.Clustered() && retry.Sleep(ctx, transferCheckInterval) == nil {
		found := map[string]bool{}
		isDue := func(id string) bool {
			found[id] = true
			return spared[id]
		}
		for _, name := range o.owned.transferredRooms() {
			owner, remote := o.node.RemoteOwner(name)
			if !remote {
				continue
			}
			// After an error, the next round asks again.
			if isMissing, err := o.closeDisplaced(ctx, name, owner, diagnosis.CauseReplaced, isDue); err == nil && isMissing {
				_ = o.askToPull(ctx, name, owner)
			}
		}
		spared = found
	}
}

// wasTakenOver reports whether another node owns a room that this node has not given away.
func (o *Owner) wasTakenOver(name string) bool {
	owner, owned := o.node.Registry.Owner(name)
	transferred, _ := o.owned.transferred(owner)
	return owned && owner.Node != o.node.ID && !transferred
}
