package cluster

import (
	"context"
	"encoding/json"
	"hash/crc32"
	"net/http"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// historyInterval is the shortest time between two comparisons of a node's history with the leader's.
const historyInterval = time.Second

// entryDigest identifies an entry, usually a committed command. The zero value means that there is none, and a
// zero Term that only the index is known.
type entryDigest struct {
	Index, Term uint64
	Sum         uint32
}

func digestOf(l *raft.Log) entryDigest {
	return entryDigest{l.Index, l.Term, crc32.Checksum(l.Data, castagnoli)}
}

// contradicts reports whether the log has another entry at a command's index.
func (s *logStore) contradicts(entry entryDigest) bool {
	var l raft.Log
	return entry.Term != 0 && s.GetLog(entry.Index, &l) == nil && digestOf(&l) != entry
}

// historyRequest asks the leader whether its log contradicts commands that a node has applied.
type historyRequest struct {
	Cluster string
	Entries []entryDigest
	Tail    []entryDigest `json:",omitempty"` // see logStore.tail
}

// lastApplied returns the last command that this node has applied. One that came within a
// snapshot is unknown, so the node's own join may stand in for it.
func (n *Node) lastApplied() entryDigest {
	joined := n.Self().Incarnation
	if joined > n.machine.applied.Load() { // the leader has it, but it may continue another history
		joined = 0
	}
	if last := n.machine.lastCommand.Load(); last != nil && last.Index >= joined {
		return *last
	}
	return entryDigest{Index: joined}
}

// watchHistory compares this node's history with the leader's after each change of the state or
// the leader, until ctx is done. If the checks of historygate.go got no answer, a restored leader's
// entries may have been applied by then, so each comparison includes the last command of the previous one.
func (n *Node) watchHistory(ctx context.Context) {
	previous := n.history.atStart // checkHistory may have got no answer
	for {
		applied := n.machine.progress.wait()
		_, changed := n.view.lead.get()
		last := n.lastApplied()
		err := n.compareHistory(ctx, previous, last)
		if retry.Sleep(ctx, historyInterval) != nil {
			return
		}
		if err != nil { // there is no leader, or an older one without the endpoint
			continue
		}
		if previous == n.history.atStart {
			_ = n.history.confirm() // otherwise the next start compares it again
		}
		previous = last
		select {
		case <-ctx.Done():
			return
		case <-applied:
		case <-changed:
		}
	}
}

// compareHistory leaves the cluster and returns errDiverged if the leader lacks one of the commands.
func (n *Node) compareHistory(ctx context.Context, entries ...entryDigest) error {
	if n.view.isLeader() {
		return nil
	}
	voter, changed := n.view.lead.get()
	if voter == "" || voter == n.voter {
		return ErrNoLeader
	}
	missing, err := n.findMissing(ctx, voter, changed, historyRequest{Entries: entries})
	if err != nil || missing == 0 {
		return err
	}
	n.leaveDiverged(missing)
	return errDiverged
}

// findMissing returns the response of serveHistory at a leader. See callLeader for voter and changed.
func (n *Node) findMissing(ctx context.Context, voter string, changed <-chan struct{}, request historyRequest) (index uint64, err error) {
	request.Cluster = n.store.cluster()
	body, err := json.Marshal(request)
	if err != nil {
		return 0, err
	}
	err = n.client.callLeader(ctx, voter, changed, "history", body, &index)
	return index, err
}

// serveHistory returns the index of the first command of a historyRequest that this node is certain
// to lack, or 0. A command that was compacted into a snapshot cannot be compared.
func (n *Node) serveHistory(r *http.Request, body []byte) (any, error) {
	var request historyRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, err
	}
	if request.Cluster != n.store.cluster() || !n.view.isLeader() {
		return nil, errNotLeader
	}
	for _, entry := range request.Entries {
		if entry.Index > n.raft.CommitIndex() { // as on a new or a deposed leader too
			last, err := n.readIndex(r.Context())
			if err != nil {
				return nil, err
			}
			if entry.Index > last {
				return entry.Index, nil
			}
		}
		if n.store.contradicts(entry) {
			return entry.Index, nil
		}
	}
	return n.findReusedTerm(request.Tail), nil
}
