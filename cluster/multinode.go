package cluster

import (
	"context"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Raft timeouts for a multi-node cluster. A failed leader is replaced after one to two
// election timeouts. The lease covers a round trip of 250 ms and the pause of up to 100 ms
// that raft makes between heartbeats. Reads do not rely on it; see readIndex.
const (
	electionTimeout = 500 * time.Millisecond
	leaseTimeout    = 450 * time.Millisecond
	rpcTimeout      = 2 * time.Second
)

// maxIdleRaftConns limits the idle connections that raft keeps to each peer.
const maxIdleRaftConns = 3

// useClusterTimeouts replaces the single-node timeouts in c with the multi-node ones.
func useClusterTimeouts(c *raft.Config) {
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = electionTimeout, electionTimeout, leaseTimeout
}

// newRaftTransport returns the transport that carries raft over the cluster port.
func (n *Node) newRaftTransport(logger hclog.Logger) raft.Transport {
	n.layer = newStreamLayer(n.port, n.name, n.store.cluster)
	n.layer.fault, n.layer.addresses, n.layer.ctx = n.netFault, n, n.ctx
	n.layer.accepts, n.layer.minVersion, n.layer.history = n.acceptsRaftFrom, n.minPeerVersion, n
	n.view.suspended.Store(true) // until register has looked for another holder
	n.layer.isSuspended = n.view.suspended.Load
	n.layer.leads = func() bool {
		leader, _ := n.view.lead.get()
		return leader == n.voter
	}
	return voterTransport{addresses: n, ties: &n.ties, changing: &n.changing, NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: n.layer, MaxPool: maxIdleRaftConns, Timeout: rpcTimeout, Logger: logger,
		// No pipelining: after a refused request, raft's pipeline can block for good. The
		// follower then gets heartbeats but no entries, and Shutdown never returns.
		MaxRPCsInFlight: 1,
	})}
}

// startClusterTasks starts serving other nodes and launches the background loops. rest
// handles requests outside registryPath.
func (n *Node) startClusterTasks(rest http.Handler) {
	n.client = peerClient{view: &n.view, transport: n.NewTransport(), netFault: n.netFault}
	n.liveness = &liveness{
		log: n.log, region: n.region, load: n.load, view: &n.view, machine: n.machine,
		client: &n.client, registry: n, tracker: &n.heartbeatTracker, space: n.space.own.Load,
	}
	n.feed = &feedServer{
		store: n.store, machine: n.machine, disk: n.disk, lead: n.view.lead, raftHasLeader: n.view.raftHasLeader,
		commitIndex: n.raft.CommitIndex, isFromOldPeer: n.isFromOldPeer, closing: n.ctx.Done(),
	}
	follow := &feedClient{
		log: n.log, view: &n.view, machine: n.machine, history: &n.history, discovery: n.discovery,
		transport: n.client.transport, clusterID: n.store.cluster, refuses: n.refusesLeader, required: n.requiredHistory,
	}
	n.port.Handle(n.refuseOldPeers(n.handler(rest)))
	n.raft.RegisterObserver(n.ties.observer())
	n.layer.start(n.discovery.serveGreeting)
	n.running.Go(func() { n.view.watchLeader(n.ctx) })
	n.running.Go(func() { follow.run(n.ctx) })
	n.running.Go(func() { n.disk.run(n.ctx, n.layer.setIsolated) })
	n.running.Go(func() { n.liveness.run(n.ctx) })
	n.running.Go(func() { n.storeCommitIndex(n.ctx) })
	n.running.Go(func() { n.discovery.warnOfForeignClusters(n.ctx) })
	n.running.Go(func() {
		if err := n.joinCluster(n.ctx); err != nil && n.ctx.Err() == nil {
			n.log.Error("this node could not join the cluster", "err", err)
		}
	})
}

// joinCluster joins or bootstraps a cluster, and closes n.ready once this node has
// caught up.
func (n *Node) joinCluster(ctx context.Context) error {
	if n.store.cluster() == "" {
		if err := n.discovery.discoverCluster(ctx); err != nil {
			return err
		}
	}
	if len(outdated(n.Members(), oldestPeerVersion)) > 0 {
		n.discovery.greetAll(ctx, map[string]bool{}) // finds those that still run, before raft can reach this node
	}
	if servers := n.view.servers(); len(servers) == 1 && string(servers[0].ID) == n.voter {
		if err := n.triggerElection(); err != nil {
			return err
		}
	}
	if err := n.register(ctx); err != nil {
		return err
	}
	if err := n.checkHistory(ctx); err != nil {
		return err
	}
	if err := n.machine.waitApplied(ctx, n.Self().Incarnation); err != nil {
		return err
	}
	if err := n.removeOutdatedState(); err != nil {
		n.log.Warn("an outdated copy of the registry could not be deleted", "err", err)
	}
	close(n.ready)
	n.running.Go(func() { n.watchHistory(ctx) })
	return nil
}

// setSelf stores m as this node's member record, unless a later incarnation is stored.
func (n *Node) setSelf(m Member) {
	for {
		old := n.self.Load()
		if old != nil && old.Incarnation > m.Incarnation || n.self.CompareAndSwap(old, &m) {
			return
		}
	}
}

// trackMembers returns an OnChange callback that updates the address book and this
// node's member record, then calls next.
func (n *Node) trackMembers(next func(Change)) func(Change) {
	return func(c Change) {
		if m := c.Member; m != nil {
			n.view.addressBook.remove(m.Voter) // the registry's address is more recent
			// Any other incarnation with this voter ID is that of another process.
			if self := n.self.Load(); m.Voter == n.voter && self != nil && (m.Incarnation == self.Incarnation && (m.State != Dead || c.Removed) || n.isOwnJoin(*m)) {
				n.setSelf(*m)
			}
			if c.Removed && m.Voter == n.voter && m.Incarnation == n.Self().Incarnation {
				n.log.Warn("this node was removed from the cluster: restart it to rejoin")
			}
		}
		if next != nil {
			next(c)
		}
	}
}
