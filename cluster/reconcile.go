package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

const (
	configChangeTimeout = time.Second // limits a raft configuration change
	// maxPromotionLag is how many entries a node may lag behind and still become a
	// voter.
	maxPromotionLag = 100
	// forgetAfter is how long a dead member is kept, to allow for a reboot or a repair.
	forgetAfter = 10 * time.Minute
)

// reconcile runs on the leader at every heartbeat. It marks timed-out members dead and
// makes at most one membership change.
func (n *Node) reconcile(ctx context.Context) {
	if n.machine.lastWriteErr() != nil {
		n.handOverToCurrentVoter(ctx)
		return
	}
	// Wait until the previous leader's membership changes are applied. If that takes
	// long, another node may have become the leader and received the heartbeats.
	start := time.Now()
	reading, cancel := context.WithTimeout(ctx, writeTimeout) // the state may fail meanwhile
	defer cancel()
	if _, err := n.readIndex(reading); err != nil || time.Since(start) > deadAfter/2 {
		return
	}
	// A removed node receives no heartbeats. The next leader takes its vote away.
	if n.Self().State == Dead {
		if err := n.HandOver(ctx, ""); err != nil {
			n.log.Warn("failed to hand over leadership after this node's removal, will retry", "err", err)
		}
		return
	}
	// The previous leader may have marked this node dead or replaced it, which others learn from their heartbeats.
	m, _ := n.machine.member(n.name)
	if own := n.Self().Incarnation; m.State == Dead && m.Incarnation == own || own != 0 && m.Incarnation > own {
		n.rejoin(ctx)
		return
	}
	members := n.Members()
	for _, m := range n.heartbeatTracker.timedOut(members, n.name) {
		n.log.Warn("marking a node dead", "node", m.Node)
		if err := n.applyAsLeader(ctx, setNodeState, stateBody{m.Node, m.Incarnation, Dead}); err != nil {
			n.log.Warn("failed to mark a node dead, will retry", "node", m.Node, "err", err)
			return
		}
	}
	p := n.plan(members)
	change := p.next()
	if change == nil {
		return
	}
	if err := change(ctx, n); err != nil && !errors.Is(err, raft.ErrNotLeader) && !errors.Is(err, raft.ErrLeadershipLost) {
		n.log.Warn("failed to change cluster membership, will retry", "err", err)
	}
}

// handOverToCurrentVoter gives leadership to a voter that has applied more than this node, which cannot
// write its state. Raft steps down only if the log fails too.
func (n *Node) handOverToCurrentVoter(ctx context.Context) {
	for _, node := range n.Status().Voters {
		if b, alive := n.heartbeatTracker.latest(node); !alive || b.Applied <= n.machine.applied.Load() {
			continue
		}
		if err := n.HandOver(ctx, node); err != nil {
			n.log.Warn("failed to hand over leadership after a disk fault, will retry", "node", node, "err", err)
			continue
		}
		return
	}
}

// applyAsLeader commits a command that only the leader may issue. Unlike other writes
// it is never forwarded, because a former leader's view of the members is stale.
func (n *Node) applyAsLeader(ctx context.Context, k kind, body any) error {
	data, err := newCommand(k, Request{}, body)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	d, err := n.apply(ctx, data)
	if err == nil {
		err = d.Result.Code.err()
	}
	if errors.Is(err, ErrConflict) || errors.Is(err, ErrNotFound) {
		return nil // the node has rejoined, or another write came first
	}
	return err
}

// votersFor returns the number of voters for a cluster of the given size. It is always
// odd, because one more voter would not tolerate any more failures.
func votersFor(nodes int) int {
	switch {
	case nodes < 3:
		return 1
	case nodes < 5:
		return 3
	default:
		return 5
	}
}

// plan is the leader's view of the cluster, from which it chooses the voters.
type plan struct {
	self    string // the leader's voter ID
	last    uint64 // the leader's last log index
	listed  int    // the length of the list of voters; 0 without one
	members []memberStatus
	gone    []raft.ServerID // raft servers that are no longer members

	newLeader bool // see Node.isNewLeader
}

// memberStatus is a member together with its raft role and health.
type memberStatus struct {
	Member
	server   *raft.Server // nil if it is not in the raft configuration
	healthy  bool         // it is up and sends heartbeats
	logged   uint64       // its last log index
	lost     bool         // dead for longer than forgetAfter
	unlisted bool         // there is a list of voters, which lacks it
	home     bool         // see markHome
}

func (s memberStatus) votes() bool { return s.server != nil && s.server.Suffrage == raft.Voter }

func (n *Node) plan(members []Member) plan {
	listed := n.listedVoters(members)
	p := plan{self: n.voter, last: n.raft.LastIndex(), listed: len(listed), newLeader: n.isNewLeader()}
	servers := map[string]*raft.Server{}
	for _, s := range n.view.servers() {
		servers[string(s.ID)] = &s
	}
	for _, m := range members {
		b, alive := n.heartbeatTracker.latest(m.Node)
		s := memberStatus{Member: m, server: servers[m.Voter], healthy: m.State == Up && m.Address != "" && alive, logged: b.Logged}
		s.unlisted = len(listed) > 0 && !slices.Contains(listed, m.Node)
		deadFor := n.heartbeatTracker.deadFor(m)
		s.lost = deadFor > n.forgetAfter || s.unlisted && deadFor > forgetUnlistedAfter
		if s.server != nil && m.State == Dead { // a renamed node leaves a dead member with the same voter ID
			for _, other := range members {
				if other.Voter == m.Voter && other.State != Dead {
					s.server = nil
				}
			}
		}
		p.members = append(p.members, s)
	}
	for id := range servers {
		known := id == n.voter
		for _, m := range members {
			known = known || m.Voter == id
		}
		if !known {
			p.gone = append(p.gone, raft.ServerID(id))
		}
	}
	return p
}

// membershipChange is one step of a plan. Each step is a raft write.
type membershipChange func(context.Context, *Node) error

// next returns the next step towards the target number of voters and the removal of
// lost members. It returns nil if nothing is needed or possible yet.
func (p plan) next() membershipChange {
	if len(p.gone) > 0 {
		return removeServer(p.gone[0])
	}
	p.markHome()
	var voters []memberStatus
	replaces := false // a voter needs a successor
	for _, m := range p.members {
		if m.server != nil && m.healthy && m.server.Address != raftAddress(m.Node, m.Address) {
			return addServer(m, m.votes())
		}
		if m.votes() {
			voters = append(voters, m)
			replaces = replaces || m.lost || m.unlisted
		}
	}
	want := p.wantedVoters(len(voters))
	switch {
	case len(voters) > want:
		if c := p.demote(voters); c != nil {
			return c
		}
	case len(voters) < want || replaces:
		if c := p.promote(p.candidate(false)); c != nil {
			return c
		}
	default:
		if m := p.homeCandidate(voters); m != nil {
			return p.promote(m)
		}
	}
	for _, m := range p.members {
		switch {
		case m.votes():
		case m.server != nil && (len(voters) == want && !replaces || !m.healthy || m.unlisted):
			return removeServer(m.server.ID) // its promotion is no longer needed or possible
		case m.lost && m.server == nil:
			return removeMember(m.Member)
		}
	}
	return nil
}

// surplus returns the voter to remove first: a lost one, then an unhealthy one, then one
// outside the home region, and the leader last.
func (p plan) surplus(voters []memberStatus) raft.ServerID {
	var least memberStatus
	rank := func(m memberStatus) int {
		switch {
		case m.Voter == p.self:
			return 4
		case m.healthy && m.home:
			return 3
		case m.healthy:
			return 2
		case !m.lost:
			return 1
		default:
			return 0
		}
	}
	for _, m := range voters {
		if least.server == nil || rank(m) <= rank(least) {
			least = m
		}
	}
	return least.server.ID
}

// candidate returns the healthy member that should become a voter next, or nil. It
// prefers one that already receives the log, and then one in the home region.
func (p plan) candidate(onlyHome bool) (best *memberStatus) {
	for i, m := range p.members {
		switch {
		case !m.healthy || m.unlisted || m.votes() || onlyHome && !m.home:
		case best == nil, best.server == nil && (m.server != nil || m.home && !best.home):
			best = &p.members[i]
		}
	}
	return best
}

// promote returns the next step to make candidate a voter. It first receives the log as
// a non-voter, because a lagging voter would delay commits. promote returns nil if
// candidate is nil or still catching up.
func (p plan) promote(candidate *memberStatus) membershipChange {
	switch {
	case candidate == nil:
		return nil
	case candidate.server == nil:
		return addServer(*candidate, false)
	case candidate.logged+maxPromotionLag >= p.last && candidate.logged >= candidate.Incarnation:
		return addServer(*candidate, true)
	default:
		return nil
	}
}

// addServer returns a change that adds m to the raft configuration or updates its
// address.
func addServer(m memberStatus, votes bool) membershipChange {
	return func(_ context.Context, n *Node) error {
		id, at := raft.ServerID(m.Voter), raftAddress(m.Node, m.Address)
		n.changing.Store(&raft.Server{ID: id, Address: at})
		defer n.changing.Store(nil)
		if !votes {
			return n.raft.AddNonvoter(id, at, 0, configChangeTimeout).Error()
		}
		if err := n.raft.AddVoter(id, at, 0, configChangeTimeout).Error(); err != nil {
			return fmt.Errorf("node %s: %w", m.Node, err)
		}
		if !m.votes() {
			n.log.Info("promoted a node to voter", "node", m.Node)
		}
		return nil
	}
}

func removeServer(id raft.ServerID) membershipChange {
	return func(_ context.Context, n *Node) error {
		n.log.Info("removing a node from the raft configuration", "node", n.view.nodeOf(string(id)))
		return n.raft.RemoveServer(id, 0, configChangeTimeout).Error()
	}
}

func removeMember(m Member) membershipChange {
	return func(ctx context.Context, n *Node) error {
		n.log.Info("removing a dead node", "node", m.Node)
		return n.applyAsLeader(ctx, removeNode, removeBody{m.Node, m.Incarnation, false})
	}
}
