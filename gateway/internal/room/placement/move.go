package placement

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

const (
	pathAdopt = "/node/adopt" // asks a node to pull a room that it is about to own
	// adoptTimeout limits how long the next owner may take to pull a room.
	adoptTimeout = 5 * time.Second
)

type adoptRequest struct {
	Room string `json:"room"`
	From string `json:"from"`
	// Moved means that the receiver owns the room already, although its registry may not say so yet.
	Moved bool `json:"moved,omitempty"`
}

// Move gives a room, with its log and recordings, to another node and returns the new
// owner. That node pulls the room first, so media is not interrupted.
//
// Once the registry write has begun, canceling ctx has no effect: this node must learn
// the outcome to decide whether its publishers may stay.
func (o *Owner) Move(ctx context.Context, from cluster.Owner, to cluster.Member) (owner cluster.Owner, err error) {
	room := from.Room
	done, err := o.beginMove(ctx, room)
	if err != nil {
		return owner, err
	}
	defer done()
	if current, owned := o.node.Registry.Owner(room); owned && (current.Epoch > from.Epoch || from.Node != o.node.ID) {
		return current, cluster.ErrConflict // it has moved, and only its owner has the log and the recordings
	}
	if o.isActive(room) {
		if err := o.rpc.CallWithin(ctx, adoptTimeout, to.Node, pathAdopt, adoptRequest{Room: room, From: o.node.ID}); err != nil {
			return owner, fmt.Errorf("%w: %w", noderpc.ErrUnreachable, err)
		}
	}
	if ctx.Err() != nil {
		return owner, ctx.Err()
	}
	recordings := o.recordings.HandOver(ctx, room, to.Node)
	timeout := noderpc.CallTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, max(time.Until(deadline), 500*time.Millisecond))
	}
	ctx = context.WithoutCancel(ctx)
	if owner, err = o.moveWithLog(ctx, from, to, timeout); err != nil {
		recordings.Cancel(ctx)
		return owner, err
	}
	recordings.Commit()
	return owner, nil
}

// beginMove waits until no other move of the room is in progress. A second one would discard
// the recordings that the first has handed over, and close the publishers when it fails.
func (o *Owner) beginMove(ctx context.Context, room string) (done func(), err error) {
	for {
		o.mu.Lock()
		other, busy := o.moving[room]
		if !busy {
			o.moving[room] = make(chan struct{})
		}
		o.mu.Unlock()
		if !busy {
			return func() {
				o.mu.Lock()
				defer o.mu.Unlock()
				close(o.moving[room])
				delete(o.moving, room)
			}, nil
		}
		select {
		case <-other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// moveWithLog changes the room's owner while its events are on hold.
func (o *Owner) moveWithLog(ctx context.Context, from cluster.Owner, to cluster.Member, timeout time.Duration) (cluster.Owner, error) {
	room := from.Room
	release := o.roomLog.Hold(room)
	defer release()
	log, hasLog := o.roomLog.Hub.MoveOut(room)
	o.owned.markTransferred(room, anyEpoch) // Run may see the change before the write returns
	owner, err := o.commitMove(ctx, from, to, timeout)
	if err != nil {
		if hasLog && o.node.Owns(room) {
			err = errors.Join(err, o.roomLog.Hub.MoveIn(log))
		}
		return owner, err
	}
	o.owned.markTransferred(room, owner.Epoch)
	o.log.Info("room moved", "room", room, "node", owner.Node, "epoch", owner.Epoch)
	if hasLog {
		if err := o.roomLog.Transfer(ctx, owner.Node, log); err != nil {
			o.log.Warn("the room's log did not reach its new owner", "room", room, "node", owner.Node, "err", err)
			o.reannounce(room)
		}
	}
	return owner, nil
}

// commitMove writes the new owner to the registry. If the outcome of the write is
// unknown, it reads the registry; if that fails too, the room stays marked as transferred.
func (o *Owner) commitMove(ctx context.Context, from cluster.Owner, to cluster.Member, timeout time.Duration) (owner cluster.Owner, err error) {
	registry := o.node.Registry
	writeCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if from.Node == "" {
		owner, err = registry.Claim(writeCtx, cluster.Request{}, from.Room, to.Node, to.Incarnation)
	} else {
		owner, err = registry.Move(writeCtx, cluster.Request{}, from.Room, from.Epoch, to.Node)
	}
	if err == nil {
		return owner, nil
	}
	if !errors.Is(err, cluster.ErrConflict) && !errors.Is(err, cluster.ErrNotFound) && !errors.Is(err, cluster.ErrInvalid) {
		syncCtx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		if registry.Sync(syncCtx) != nil {
			return owner, err
		}
		if current, owned := registry.Owner(from.Room); owned && current.Node == to.Node {
			return current, nil
		}
	}
	o.owned.forget(from.Room)
	return owner, err
}

// Current returns a room's owner with linearizable consistency. It proposes a move from
// an impossible epoch, which the registry refuses with the current owner.
func (o *Owner) Current(ctx context.Context, room string) (cluster.Owner, error) {
	owner, err := o.node.Registry.Move(ctx, cluster.Request{}, room, math.MaxInt64, o.node.ID)
	switch {
	case errors.Is(err, cluster.ErrNotFound), errors.Is(err, cluster.ErrConflict) && owner.Node == "":
		return owner, problem.New("room-unowned")
	case errors.Is(err, cluster.ErrConflict):
		return owner, nil
	case err == nil:
		return owner, errors.New("placement: the registry accepted a move from an impossible epoch")
	default:
		return owner, err
	}
}
