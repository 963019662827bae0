package cluster

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// leaderTracker holds the current leader and notifies waiters when it changes.
type leaderTracker struct {
	mu       sync.Mutex // guards the rest
	voter    string     // the leader's voter ID; empty if unknown
	lastFeed time.Time  // when a feed last reported the leader
	changed  chan struct{}
}

func newLeaderTracker() *leaderTracker { return &leaderTracker{changed: make(chan struct{})} }

// get returns the leader's voter ID and a channel that is closed when the leader
// changes.
func (l *leaderTracker) get() (voter string, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.voter, l.changed
}

// setFromFeed records the leader that a feed reported.
func (l *leaderTracker) setFromFeed(voter string) {
	l.set(voter)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastFeed = time.Now()
}

// hasRecentFeed reports whether a feed named the leader within feedReadTimeout.
func (l *leaderTracker) hasRecentFeed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.lastFeed) < feedReadTimeout
}

func (l *leaderTracker) set(voter string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.voter == voter {
		return
	}
	l.voter = voter
	close(l.changed)
	l.changed = make(chan struct{})
}

// clusterView is what this node knows about the leader, the voters and the addresses of other
// nodes. It combines raft's state, the registry and the greetings.
type clusterView struct {
	name, voter string // of this node
	raft        *raft.Raft
	machine     *machine
	disk        *diskWatchdog

	lead        *leaderTracker
	addressBook addressBook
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

// isLeader reports whether this node is the leader and its disk is responsive.
func (v *clusterView) isLeader() bool { return v.raft.State() == raft.Leader && !v.disk.hung.Load() }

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

// servers returns the servers in this node's raft configuration.
func (v *clusterView) servers() []raft.Server {
	f := v.raft.GetConfiguration()
	if f.Error() != nil { // raft is shut down
		return nil
	}
	return f.Configuration().Servers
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

// addressOf returns the address of a node's cluster port, or ErrUnreachable.
func (v *clusterView) addressOf(node string) (string, error) {
	if g, ok := v.addressBook.node(node); ok {
		return g.Address, nil
	}
	if m, ok := v.machine.member(node); ok && m.Address != "" {
		return m.Address, nil
	}
	return "", ErrUnreachable
}
