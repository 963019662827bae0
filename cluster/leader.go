package cluster

import (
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

// watchLeader copies raft's leader changes to n.lead until the node is closed.
func (n *Node) watchLeader() {
	seen := make(chan raft.Observation, 1) // one pending observation is enough to trigger a reread
	observer := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	n.raft.RegisterObserver(observer)
	defer n.raft.DeregisterObserver(observer)
	for {
		_, id := n.raft.LeaderWithID()
		n.lead.set(string(id))
		select {
		case <-n.ctx.Done():
			return
		case <-seen:
		}
	}
}

// isLeader reports whether this node is the leader and its disk is responsive.
func (n *Node) isLeader() bool { return n.raft.State() == raft.Leader && !n.hung.Load() }

// leader returns the name of the leader, or "" if it is unknown.
func (n *Node) leader() string {
	voter, _ := n.lead.get()
	return n.nodeOf(voter)
}

// nodeOf returns the name of the node with the given voter ID, or "" if it is unknown.
func (n *Node) nodeOf(voter string) string {
	if voter == "" {
		return ""
	}
	if voter == n.voter {
		return n.name
	}
	if m, ok := n.memberOf(voter); ok {
		return m.Node
	}
	g, _ := n.addressBook.voter(voter)
	return g.Node
}

// memberOf returns the member with the given voter ID. It prefers a live member,
// because a renamed node leaves a dead one with the same ID.
func (n *Node) memberOf(voter string) (found Member, ok bool) {
	for _, m := range *n.machine.members.Load() {
		if m.Voter == voter && (!ok || m.State != Dead) {
			found, ok = m, true
		}
	}
	return found, ok
}

func (n *Node) member(node string) (Member, bool) {
	list := *n.machine.members.Load()
	i, ok := slices.BinarySearchFunc(list, node, func(m Member, name string) int { return strings.Compare(m.Node, name) })
	if !ok {
		return Member{}, false
	}
	return list[i], true
}

// servers returns the servers in this node's raft configuration.
func (n *Node) servers() []raft.Server {
	f := n.raft.GetConfiguration()
	if f.Error() != nil { // raft is shut down
		return nil
	}
	return f.Configuration().Servers
}

// isVoter reports whether this node is a raft voter.
func (n *Node) isVoter() bool {
	for _, s := range n.servers() {
		if string(s.ID) == n.voter {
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
	if g, ok := n.addressBook.voter(string(id)); ok {
		return raftAddress(g.Node, g.Address), nil
	}
	if m, ok := n.memberOf(string(id)); ok && m.Address != "" {
		return raftAddress(m.Node, m.Address), nil
	}
	return "", ErrUnreachable
}

// addressOf returns the address of a node's cluster port, or ErrUnreachable.
func (n *Node) addressOf(node string) (string, error) {
	if g, ok := n.addressBook.node(node); ok {
		return g.Address, nil
	}
	if m, ok := n.member(node); ok && m.Address != "" {
		return m.Address, nil
	}
	return "", ErrUnreachable
}
