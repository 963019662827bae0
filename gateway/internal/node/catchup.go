package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

const (
	// catchUpTimeout limits CatchUp. Like a write, it outlasts an election.
	catchUpTimeout = 3 * time.Second
	// tryCatchUpTimeout limits TryCatchUp.
	tryCatchUpTimeout = time.Second
)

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

// TryCatchUp is CatchUp for callers that continue if it fails. It gives up sooner, and
// does not wait for an election.
func (n *Node) TryCatchUp(ctx context.Context) error {
	timeout := tryCatchUpTimeout
	if n.Registry.Status().Leader == "" {
		timeout = 0
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return n.CatchUp(ctx)
}

// FindOwner returns the owner of a room. It tries to catch up before it reports that there is
// none, because a publisher can be live before a follower has applied its claim of the room.
func (n *Node) FindOwner(ctx context.Context, room string) (owner cluster.Owner, owned bool) {
	if owner, owned := n.Registry.Owner(room); owned {
		return owner, true
	}
	_ = n.TryCatchUp(ctx) // without a leader, the local state is the best there is
	return n.Registry.Owner(room)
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
