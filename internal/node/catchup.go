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

	ctx  context.Context //nolint:containedctx // rounds outlast their callers
	stop context.CancelFunc

	turn      chan struct{} // capacity 1; held during a round, and guards succeeded
	succeeded uint64        // number of the last successful round
}

func newSyncRounds() *syncRounds {
	r := &syncRounds{turn: make(chan struct{}, 1)}
	r.ctx, r.stop = context.WithCancel(context.Background()) //nolint:forbidigo // close cancels it
	return r
}

// close ends the round in progress and waits for it. Later ones fail at once.
func (r *syncRounds) close() {
	r.stop()
	r.turn <- struct{}{}
	<-r.turn
}

// CatchUp waits until the registry and its subscribers have every change that was
// acknowledged before the call. Otherwise it returns cluster.ErrNoLeader. However many
// callers there are, one request to the leader is in progress at a time.
func (n *Node) CatchUp(ctx context.Context) error {
	if !n.Clustered() {
		return nil
	}
	return n.rounds.wait(ctx, n.Registry.Sync)
}

// wait returns after a call of sync that began later than wait. sync must limit its own time.
func (r *syncRounds) wait(ctx context.Context, sync func(context.Context) error) error {
	needed := r.started.Load() + 1 // a round in progress may miss the latest change
	r.waiting.Add(1)
	defer r.waiting.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	select {
	case r.turn <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("%w: catch up: %w", cluster.ErrNoLeader, ctx.Err())
	}
	if r.succeeded >= needed {
		<-r.turn
		return nil
	}
	// Others wait for this round, so it outlasts its caller, which has the least time left.
	round, result := r.started.Add(1), make(chan error, 1)
	go func() {
		err := sync(r.ctx)
		if err == nil {
			r.succeeded = round
		}
		<-r.turn
		result <- err
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: catch up: %w", cluster.ErrNoLeader, ctx.Err())
	}
}

// CatchingUp returns the number of callers that are waiting in CatchUp.
func (n *Node) CatchingUp() int { return int(n.rounds.waiting.Load()) }
