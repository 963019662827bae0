package drain

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

const (
	// maxMoves limits the rooms that move concurrently.
	maxMoves = 8
	// announceTimeout limits each registry operation at the start of a drain.
	announceTimeout = time.Second
)

// announce gives up leadership, so that no claim waits for an election when this node
// stops, and marks the node as draining. The drain continues if either fails.
func (r *run) announce(ctx context.Context) {
	if self, known := r.Node.Member(r.Node.ID); known && self.State == cluster.Draining {
		return
	}
	handOverCtx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	if err := r.Node.Registry.HandOver(handOverCtx, ""); err != nil && ctx.Err() == nil {
		r.Log.Warn("leadership could not be transferred", "err", err)
	}
	stateCtx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	if err := setState(stateCtx, r.Node, cluster.Draining); err != nil && ctx.Err() == nil {
		r.Log.Warn("the drain is not in the registry yet", "err", err)
	}
}

// moveRooms tries once to move each room, and reports whether all have moved.
func (r *run) moveRooms(ctx context.Context) (allMoved bool) {
	r.announce(ctx)
	return r.moveAll(ctx, r.roomsToMove())
}

// moveAll tries once to move each of the rooms, and reports whether all have moved.
func (c *Config) moveAll(ctx context.Context, rooms []cluster.Owner) (allMoved bool) {
	var failed atomic.Bool
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxMoves)
	for i, owner := range rooms {
		slots <- struct{}{}
		candidates := c.Owner.Successors() // nodes may have become full or stopped
		if len(candidates) == 0 || ctx.Err() != nil {
			failed.Store(true)
			break
		}
		wg.Go(func() {
			defer func() { <-slots }()
			target := candidates[i%len(candidates)]
			if _, err := c.Owner.Move(ctx, owner, target); err != nil {
				failed.Store(true)
				if ctx.Err() == nil {
					c.Log.Warn("a room could not be moved yet", "room", owner.Room, "err", err)
				}
			}
		})
	}
	wg.Wait()
	return !failed.Load()
}

// roomsToMove returns this node's rooms, and the ownerless rooms with sessions here.
func (r *run) roomsToMove() []cluster.Owner {
	rooms, listed := r.Owner.Rooms(), make(map[string]bool)
	for _, owner := range rooms {
		listed[owner.Room] = true
	}
	for _, info := range r.SFU.List() {
		if _, owned := r.Node.Registry.Owner(info.Name); !owned && !listed[info.Name] && info.Viewers+len(info.Publications) > 0 {
			rooms = append(rooms, cluster.Owner{Room: info.Name})
		}
	}
	return rooms
}

// canMoveRooms reports whether a node accepts rooms and the registry accepts writes.
func (r *run) canMoveRooms() bool {
	return len(r.Placer.Candidates()) > 0 && r.Node.Registry.Status().Quorum
}
