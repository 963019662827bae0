package presence

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	pathUpdate = "/node/presence"

	firstRetry = 100 * time.Millisecond
	lastRetry  = 5 * time.Second
)

// Replicator exchanges a hub's identities with the other nodes.
type Replicator struct {
	hub     *Hub
	node    *node.Node
	rpc     *noderpc.RPC
	log     *slog.Logger
	changed chan struct{} // capacity 1; signals a change of the members
	seq     atomic.Uint64 // of the last update to any node
}

// NewReplicator returns a Replicator and registers its RPC handler.
func NewReplicator(hub *Hub, n *node.Node, rpc *noderpc.RPC, log *slog.Logger) *Replicator {
	noderpc.Handle(rpc, pathUpdate, func(_ context.Context, u update) error { return hub.receive(u) })
	return &Replicator{hub: hub, node: n, rpc: rpc, log: log, changed: make(chan struct{}, 1)}
}

// Apply receives a registry change. It does not block.
func (r *Replicator) Apply(c cluster.Change) {
	if c.Kind == cluster.MemberChanged || c.Kind == cluster.Reloaded {
		signal(r.changed)
	}
}

// sender is the goroutine that updates one node. It is replaced when either node gets a
// new incarnation, because the receiver then has no set of this node.
type sender struct {
	from, to uint64 // the incarnations
	stop     func() // waits for the goroutine
}

// Run keeps one sender for each live member, until ctx is done.
func (r *Replicator) Run(ctx context.Context) {
	senders := map[string]sender{}
	for ctx.Err() == nil {
		live := map[string]uint64{}
		for _, m := range r.node.Registry.Members() {
			if m.State != cluster.Dead {
				live[m.Node] = m.Incarnation
			}
		}
		r.hub.setMembers(live)
		self := live[r.node.ID]
		for id, s := range senders {
			if s.from != self || s.to != live[id] {
				s.stop()
				delete(senders, id)
			}
		}
		for id, incarnation := range live {
			if _, running := senders[id]; !running && id != r.node.ID && self != 0 {
				senders[id] = sender{self, incarnation, r.start(ctx, id, self)}
			}
		}
		select {
		case <-r.changed:
		case <-ctx.Done():
		}
	}
	for _, s := range senders {
		s.stop()
	}
}

func (r *Replicator) start(ctx context.Context, id string, self uint64) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	p := r.hub.addPeer(id)
	var running sync.WaitGroup
	running.Go(func() { r.send(ctx, id, self, p) })
	return func() {
		cancel()
		running.Wait()
		r.hub.removePeer(id)
	}
}

// send updates one node. Changes that happen during a request share the next one.
func (r *Replicator) send(ctx context.Context, id string, self uint64, p *peer) {
	for failures := 0; ; {
		select {
		case <-p.wake:
		case <-ctx.Done():
			return
		}
		u := r.hub.beginUpdate(p)
		u.Node, u.Incarnation, u.Seq = r.node.ID, self, r.seq.Add(1)
		err := r.rpc.CallWithin(ctx, noderpc.CallTimeout, id, pathUpdate, u)
		r.hub.endUpdate(p, err != nil)
		if err == nil {
			failures = 0
			continue
		}
		failures++
		r.log.Debug("presence not sent to a node", "node", id, "err", err)
		if retry.Sleep(ctx, retry.Backoff(firstRetry, lastRetry, failures)) != nil {
			return
		}
	}
}
