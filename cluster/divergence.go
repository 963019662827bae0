package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// Raft assumes that no voter forgets what it has stored. Data directories that are restored from
// different times break that, and a node may then hold committed entries that the leader lacks.
// Such a node keeps its log and leaves the cluster, because only the operator knows which side is right.

var (
	errDiverged = errors.New("this node's registry has changes that the leader's lacks, as after restoring nodes from copies of different age. " +
		"Only one side's changes can be kept, so back up both, and repeat the other's revocations. " +
		"For this node's, stop all nodes and run sluice cluster recover here. For the leader's, stop this node and move the folder registry out of its --data")
	errRemoved = errors.New("this node was removed from the cluster")
)

// Outdated returns why this node's copy no longer follows the cluster, or nil. It does not report
// a lost quorum or a partition, which the node cannot tell apart.
func (n *Node) Outdated() error {
	switch {
	case n.port == nil:
		return nil
	case n.history.isInConflict():
		return errDiverged
	case n.view.suspended.Load() && n.self.Load() != nil:
		return errTaken
	case n.Self().State == Dead:
		return errRemoved
	}
	err := n.machine.lastWriteErr()
	leader, _ := n.view.lead.get()
	// The node stays behind if it loses the leader too.
	isBehind := err != nil && (n.wasBehind.Load() || leader != "" && leader != n.voter)
	n.wasBehind.Store(isBehind)
	if isBehind {
		return fmt.Errorf("this node cannot store the cluster's changes: %w", err)
	}
	return nil
}

// leaveDiverged ends all exchange with the registries of other nodes, until Recover.
func (n *Node) leaveDiverged(index uint64) {
	err := n.history.leave(index, func() {
		n.log.Error("this node has left the cluster", "err", errDiverged, "index", index)
		n.stop()
		n.layer.setIsolated(true)
		n.view.lead.set("")
	})
	if err != nil {
		n.log.Error("this node may not notice after a restart that it has left the cluster", "err", err)
	}
}

// lastCommitted returns the last command in the log that is known to be committed.
func (s *logStore) lastCommitted() entryDigest {
	var l raft.Log
	for index := s.committed(); s.GetLog(index, &l) == nil; index-- {
		if l.Type == raft.LogCommand {
			return digestOf(&l)
		}
	}
	return entryDigest{}
}

// prepareHistoryCheck chooses the entry for checkHistory. Raft must not have started.
func (n *Node) prepareHistoryCheck() error {
	n.store.contradicted = n.leaveDiverged
	index, hasDiverged, err := n.history.load()
	if hasDiverged {
		n.leaveDiverged(index)
	}
	return err
}

// checkHistory compares the last entry that was committed before this node started with the
// leader's. Raft compares only terms, which restored voters use a second time. The node must have registered.
func (n *Node) checkHistory(ctx context.Context) error {
	kept, _ := inspectState(filepath.Join(n.machine.dir, keptStateFile))
	if index := max(n.history.atStart.Index, kept); n.Self().Incarnation <= index {
		n.leaveDiverged(index)
		return errDiverged
	}
	if n.history.atStart.Index == 0 {
		return nil
	}
	err := n.compareHistory(ctx, n.history.atStart)
	if errors.Is(err, errDiverged) {
		return err
	}
	if err == nil {
		err = n.history.confirm()
	}
	if err != nil {
		n.log.Debug("the log will be compared with the leader's later", "err", err)
	}
	return nil
}
