package placement

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
)

const (
	// rollingPeriod is how long a node that has restarted is assumed not to be the next to stop.
	rollingPeriod = time.Hour
	// firstLoadDelay is how long the first load of a node that has restarted may take to reach this one.
	firstLoadDelay = 3 * time.Second

	pathExpect = "/node/expect" // announces publishers that are about to reconnect
	// expectTimeout limits that announcement, which delays the stop of a node.
	expectTimeout = 300 * time.Millisecond
)

type expectRequest struct {
	Rooms  []string      `json:"rooms"`
	Within time.Duration `json:"within"`
}

// Successors returns the nodes that this node's rooms should move to. In a rolling restart, those are
// the ones that have had their turn, unless they are busy, so that a client is disconnected only once.
func (o *Owner) Successors() []cluster.Member {
	justRestarted := o.justRestarted() // first, so that a node whose load arrives meanwhile is in either list
	candidates, version := o.placer.nearest(), o.node.Registry.Self().Version
	done := slices.DeleteFunc(slices.Clone(candidates), func(m cluster.Member) bool {
		hadTurn := m.Version > version || o.hasRestartedWithin(m.Node, rollingPeriod)
		load, _ := o.node.Registry.Load(m.Node)
		return !hadTurn || load.CPU >= busyLoad
	})
	done = append(done, justRestarted...)
	if len(done) > 0 {
		return done
	}
	return candidates
}

// justRestarted returns the nodes of this region that are ready, but too new to have reported their load.
func (o *Owner) justRestarted() []cluster.Member {
	return slices.DeleteFunc(o.node.Peers(), func(m cluster.Member) bool {
		_, hasLoad := o.node.Registry.Load(m.Node)
		return hasLoad || m.Region != o.node.Region || !o.hasRestartedWithin(m.Node, firstLoadDelay)
	})
}

func (o *Owner) hasRestartedWithin(node string, period time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	at, hasRestarted := o.restarts[node]
	return hasRestarted && time.Since(at) < period
}

// ExpectPublishers tells all nodes that the rooms' publishers will reconnect within a time, so that
// viewers can wait for them.
func (o *Owner) ExpectPublishers(ctx context.Context, rooms []string, within time.Duration) {
	if len(rooms) == 0 {
		return
	}
	var calls sync.WaitGroup
	for _, m := range o.node.Peers() {
		calls.Go(func() {
			// An older or unreachable node responds to those viewers with not-live.
			_ = o.rpc.CallWithin(ctx, expectTimeout, m.Node, pathExpect, expectRequest{rooms, within})
		})
	}
	calls.Wait()
}

func (o *Owner) serveExpectations() {
	noderpc.Handle(o.rpc, pathExpect, func(_ context.Context, r expectRequest) error {
		o.sfu.ExpectPublishers(r.Rooms, r.Within)
		return nil
	})
}
