package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

// catchUpTimeout limits CatchUp. Like a write, it outlasts an election.
const catchUpTimeout = 3 * time.Second

// syncRounds lets concurrent callers share one round trip to the leader.
type syncRounds struct {
	waiting atomic.Int64  // running calls of CatchUp
	started atomic.Uint64 // number of the last round that has begun

	turn      chan struct{} // capacity 1; held during a round, and guards succeeded
	succeeded uint64        // number of the last successful round
}

// CatchUp waits until the registry and its subscribers have every change that was
// acknowledged before the call. Otherwise it returns cluster.ErrNoLeader. However many
// callers there are, one request to the leader is in progress at a time.
func (n *Node) CatchUp(ctx context.Context) error {
	if !n.Clustered() {
		return nil
	}
	r := &n.rounds
	needed := r.started.Load() + 1 // a round in progress may miss the latest change
	r.waiting.Add(1)
	defer r.waiting.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return fmt.Errorf("%w: catch up: %w", cluster.ErrNoLeader, ctx.Err())
	}
	if r.succeeded >= needed {
		return nil
	}
	// Others wait for this round, so it continues if its caller disconnects.
	deadline, _ := ctx.Deadline()
	roundCtx, cancelRound := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	defer cancelRound()
	round := r.started.Add(1)
	if err := n.Registry.Sync(roundCtx); err != nil {
		return err
	}
	r.succeeded = round
	return nil
}

// CatchingUp returns the number of callers that are waiting in CatchUp.
func (n *Node) CatchingUp() int { return int(n.rounds.waiting.Load()) }
