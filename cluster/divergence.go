package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"

	"github.com/hashicorp/raft"
)

// Raft assumes that no voter forgets what it has stored. Data directories that are restored from
// different times break that, and a node may then hold committed entries that the leader lacks.
// Such a node keeps its log and leaves the cluster, because only the operator knows which side is right.

var (
	errDiverged = errors.New("this node's registry has changes that the leader's lacks, as after restoring nodes from copies of different age. " +
		"To keep them, stop all nodes and run sluice cluster recover on this one. To discard them, stop it and move the folder registry out of its --data")
	errRemoved = errors.New("this node was removed from the cluster")
)

// Outdated returns why this node's copy no longer follows the cluster, or nil. It does not report
// a lost quorum or a partition, which the node cannot tell apart.
func (n *Node) Outdated() error {
	switch {
	case n.port == nil:
		return nil
	case n.diverged.Load():
		return errDiverged
	case n.Self().State == Dead:
		return errRemoved
	}
	if err := n.machine.lastWriteErr(); err != nil {
		if leader, _ := n.view.lead.get(); leader != "" && leader != n.voter {
			return fmt.Errorf("this node cannot store the cluster's changes: %w", err)
		}
	}
	return nil
}

// leaveDiverged ends all exchange with the registries of other nodes.
func (n *Node) leaveDiverged(index uint64) {
	if n.diverged.Swap(true) {
		return
	}
	n.log.Error("this node has left the cluster", "err", errDiverged, "index", index)
	n.stop()
	n.layer.setIsolated(true)
	n.view.lead.set("")
}

// entryDigest identifies a log entry. The zero value means that there is none.
type entryDigest struct {
	Index, Term uint64
	Sum         uint32
}

func digestOf(l *raft.Log) entryDigest {
	return entryDigest{l.Index, l.Term, crc32.Checksum(l.Data, castagnoli)}
}

// committed returns a lower bound of the commit index.
func (s *logStore) committed() uint64 {
	index, _ := s.GetUint64(commitKey) // 0 if it was never stored
	if commit := s.commit.Load(); commit != nil {
		return max(index, (*commit)())
	}
	return index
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

// checkHistory compares the last entry that was committed before this node started with the
// leader's. Raft compares only terms, which restored voters use a second time. The node must have registered.
func (n *Node) checkHistory(ctx context.Context) error {
	own, leaders := n.committedAtStart, entryDigest{}
	voter, changed := n.view.lead.get()
	if own.Index != 0 && voter != n.voter {
		if err := n.client.callLeader(ctx, voter, changed, "entry", fmt.Append(nil, own.Index), &leaders); err != nil {
			n.log.Debug("failed to compare the log with the leader's", "err", err) // an older leader has no such endpoint
		}
	}
	if n.Self().Incarnation <= own.Index || leaders.Index != 0 && leaders != own {
		n.leaveDiverged(own.Index)
		return errDiverged
	}
	return nil
}

// serveEntry returns the digest of the entry at an index.
func (n *Node) serveEntry(_ *http.Request, body []byte) (any, error) {
	var index uint64
	if err := json.Unmarshal(body, &index); err != nil {
		return nil, err
	}
	var l raft.Log
	if index > n.raft.CommitIndex() || n.store.GetLog(index, &l) != nil {
		return entryDigest{}, nil //nolint:nilerr // the entry was compacted into a snapshot
	}
	return digestOf(&l), nil
}
