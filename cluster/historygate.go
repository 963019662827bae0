package cluster

import (
	"context"
	"fmt"
	"math"
	"net/url"
	"slices"

	"github.com/hashicorp/raft"
)

// Applying an entry of another history can delete video, so histories are compared before any entry
// is sent: by a leader for each raft connection, and by a follower and its source for each feed. watchHistory
// covers the comparisons that got no answer.

var errPeerAhead = fmt.Errorf("%w: it has changes that this leader lacks", errWrongPeer)

// historyGuard is the part of a Node that greetings and raft connections use to compare histories.
type historyGuard interface {
	requiredHistory() entryDigest
	newHistoryGate(required entryDigest, tail []entryDigest) func() error
	reportPeerAhead(ctx context.Context, address, node string)
	leaveIfAheadOf(voter string)
}

// requiredHistory returns the command that another node must have to be this node's leader. None
// can be that of a sole voter who leads, even if its log is too compacted to show it.
func (n *Node) requiredHistory() entryDigest {
	if n.raft.State() == raft.Leader && len(n.view.servers()) == 1 {
		return entryDigest{Index: math.MaxUint64}
	}
	if last := n.lastApplied(); last.Index > n.history.atStart.Index {
		return last
	}
	return n.history.atStart
}

// newHistoryGate returns the check of a raft connection whose peer requires a command and has a tail. It must
// precede each write, because a candidate opens connections that it later uses as the leader.
func (n *Node) newHistoryGate(required entryDigest, tail []entryDigest) func() error {
	passed := required.Index == 0 && len(tail) == 0
	return func() error {
		if passed || n.raft.State() != raft.Leader {
			return nil
		}
		if required.Index > n.raft.LastIndex() || n.store.contradicts(required) || n.findReusedTerm(tail) != 0 {
			return errPeerAhead
		}
		passed = true
		return nil
	}
}

// requiresParam carries a follower's requiredHistory in its request for a feed.
const requiresParam = "requires"

func (e entryDigest) query() string {
	return fmt.Sprintf("%s=%d.%d.%d", requiresParam, e.Index, e.Term, e.Sum)
}

// lacksRequired reports whether this node must not feed a follower, which may have been unable to ask the leader.
func (n *Node) lacksRequired(query url.Values) bool {
	var required entryDigest
	if _, err := fmt.Sscanf(query.Get(requiresParam), "%d.%d.%d", &required.Index, &required.Term, &required.Sum); err != nil {
		return false
	}
	isBehind := required.Term != 0 && required.Index > max(n.raft.LastIndex(), n.machine.applied.Load())
	return isBehind || n.store.contradicts(required)
}

// checkOwnLog leaves the cluster if the log of this new leader lacks a command that it has applied. A
// voter that has followed a feed is ahead of its log, and a restored voter may elect it nevertheless.
func (n *Node) checkOwnLog(applied []entryDigest) error {
	for _, entry := range applied {
		if n.port != nil && (entry.Index > n.raft.LastIndex() || n.store.contradicts(entry)) {
			n.leaveDiverged(entry.Index)
			return errDiverged
		}
	}
	return nil
}

// reportPeerAhead tells a voter why this leader sends it nothing.
func (n *Node) reportPeerAhead(ctx context.Context, address, node string) {
	g := n.discovery.greeting()
	g.LacksHistory = true
	_, _ = n.layer.exchange(ctx, address, node, g) // raft dials again
}

// leaveIfAheadOf handles a leader's reportPeerAhead. It asks again, because a deposed leader lacks commands too.
func (n *Node) leaveIfAheadOf(voter string) {
	request := historyRequest{Entries: []entryDigest{n.requiredHistory()}, Tail: n.store.tail()}
	if missing, err := n.findMissing(n.ctx, voter, nil, request); err == nil && missing != 0 {
		n.leaveDiverged(n.machine.applied.Load())
	}
}

// refusesLeader reports whether a leader that only greetings name lacks this node's history. A voter
// then waits instead of leaving, because that leader may have been restored to a time with fewer
// voters, and this node's majority may yet start and outvote it.
func (n *Node) refusesLeader(ctx context.Context, leader nodeAddress, seen []greeting) bool {
	if n.history.refuses(leader.Voter) {
		return true
	}
	required := n.requiredHistory()
	if required.Index == 0 || leader.Voter == n.voter {
		return false
	}
	missing, err := n.findMissing(ctx, leader.Voter, nil, historyRequest{Entries: []entryDigest{required}})
	switch {
	case err != nil: // an older or unreachable leader cannot be asked, but another one is asked again
		canAnswer := slices.ContainsFunc(seen, func(g greeting) bool { return g.Voter == leader.Voter && g.Requires.Index != 0 })
		return canAnswer || n.history.isRefusing()
	case missing == 0:
		n.history.settle()
		return false
	case n.view.isVoter():
		n.history.refuse(leader.Voter)
		n.log.Error("this node does not follow the leader, and waits for its other voters", "leader", leader.Node, "err", errDiverged, "index", missing)
	default:
		n.leaveDiverged(missing)
	}
	return true
}
