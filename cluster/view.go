package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// clusterView is what this node knows about the leader, the voters and the addresses of other
// nodes. It combines raft's state, the registry and the greetings.
type clusterView struct {
	name, voter string // of this node
	raft        *raft.Raft
	machine     *machine
	disk        *diskWatchdog

	lead        *leaderTracker
	addressBook addressBook
	suspended   atomic.Bool // another process may hold this node's name or voter ID; see register.go
}

// watchLeader copies raft's leader changes to v.lead until ctx is done.
func (v *clusterView) watchLeader(ctx context.Context) {
	seen := make(chan raft.Observation, 1) // one pending observation is enough to trigger a reread
	observer := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	v.raft.RegisterObserver(observer)
	defer v.raft.DeregisterObserver(observer)
	for {
		_, id := v.raft.LeaderWithID()
		v.lead.set(string(id))
		select {
		case <-ctx.Done():
			return
		case <-seen:
		}
	}
}

// isLeader reports whether this node is the leader, is not suspended and has a responsive disk.
func (v *clusterView) isLeader() bool {
	return v.raft.State() == raft.Leader && !v.suspended.Load() && !v.disk.hung.Load()
}

// raftHasLeader reports whether raft knows a leader and the local disk is responsive.
func (v *clusterView) raftHasLeader() bool {
	_, id := v.raft.LeaderWithID()
	return id != "" && !v.disk.hung.Load()
}

// raftReplicates reports whether raft can bring this node the cluster's changes.
func (v *clusterView) raftReplicates() bool {
	return v.raftHasLeader() && v.disk.store.lastWriteErr() == nil
}

// leader returns the name of the leader, or "" if it is unknown.
func (v *clusterView) leader() string {
	voter, _ := v.lead.get()
	return v.nodeOf(voter)
}

// nodeOf returns the name of the node with the given voter ID, or "" if it is unknown.
func (v *clusterView) nodeOf(voter string) string {
	if voter == "" {
		return ""
	}
	if voter == v.voter {
		return v.name
	}
	if m, ok := v.machine.memberOf(voter); ok {
		return m.Node
	}
	g, _ := v.addressBook.voter(voter)
	return g.Node
}

// addressOf returns the address of a node's cluster port, or ErrUnreachable.
func (v *clusterView) addressOf(node string) (string, error) {
	if g, ok := v.addressBook.node(node); g.isTooOld() {
		return "", fmt.Errorf("%w: node %s is too old: %s", ErrUnreachable, node, upgradeAdvice)
	} else if ok {
		return g.Address, nil
	}
	if m, ok := v.machine.member(node); ok && m.Address != "" {
		return m.Address, nil
	}
	return "", ErrUnreachable
}

// servers returns the servers in this node's raft configuration.
func (v *clusterView) servers() []raft.Server {
	f := v.raft.GetConfiguration()
	if f.Error() != nil { // raft is shut down
		return nil
	}
	return f.Configuration().Servers
}

// voters returns the sorted names of the voters in the local raft configuration.
func (v *clusterView) voters() []string {
	var names []string
	for _, server := range v.servers() {
		if server.Suffrage == raft.Voter {
			names = append(names, v.nodeOf(string(server.ID)))
		}
	}
	slices.Sort(names)
	return names
}

// isVoter reports whether this node is a raft voter.
func (v *clusterView) isVoter() bool {
	for _, s := range v.servers() {
		if string(s.ID) == v.voter {
			return s.Suffrage == raft.Voter
		}
	}
	return false
}

// isRaftServer reports whether this node is in the raft configuration, as a voter or
// not.
func (v *clusterView) isRaftServer() bool {
	for _, s := range v.servers() {
		if string(s.ID) == v.voter {
			return true
		}
	}
	return false
}

// ServerAddr implements raft.ServerAddressProvider. It returns the voter's current
// address, which may differ from the one in the raft configuration.
func (n *Node) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if string(id) == n.voter {
		return n.transport.LocalAddr(), nil
	}
	if g, ok := n.view.addressBook.voter(string(id)); ok {
		return raftAddress(g.Node, g.Address), nil
	}
	if m, ok := n.machine.memberOf(string(id)); ok && m.Address != "" {
		return raftAddress(m.Node, m.Address), nil
	}
	return "", ErrUnreachable
}

// memberOf returns the member with the given voter ID. It prefers a live member,
// because a renamed node leaves a dead one with the same ID.
func (m *machine) memberOf(voter string) (found Member, ok bool) {
	for _, member := range *m.members.Load() {
		if member.Voter == voter && (!ok || member.State != Dead) {
			found, ok = member, true
		}
	}
	return found, ok
}

func (m *machine) member(node string) (Member, bool) {
	list := *m.members.Load()
	i, ok := slices.BinarySearchFunc(list, node, func(member Member, name string) int { return strings.Compare(member.Node, name) })
	if !ok {
		return Member{}, false
	}
	return list[i], true
}
