package cluster

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// commitStoreDelay is how long a node waits for another append, which stores the commit index too.
const commitStoreDelay = time.Second

// committed returns a lower bound of the commit index.
func (s *logStore) committed() uint64 {
	index, _ := s.GetUint64(commitKey) // 0 if it was never stored
	if commit := s.commit.Load(); commit != nil {
		return max(index, (*commit)())
	}
	return index
}

// storeCommitIndex stores the commit index after the last write of a series, until ctx is done.
// Otherwise a node would start without that write, however old it is.
func (n *Node) storeCommitIndex(ctx context.Context) {
	for {
		applied := n.machine.progress.wait()
		before, _ := n.store.GetUint64(commitKey)
		if retry.Sleep(ctx, commitStoreDelay) != nil {
			return
		}
		stored, _ := n.store.GetUint64(commitKey)
		if stored != before {
			continue
		}
		if index := n.store.committed(); index > stored {
			_ = n.store.putStable(commitKey, indexKey(index)) // it stays a lower bound if this fails
		}
		select {
		case <-ctx.Done():
			return
		case <-applied:
		}
	}
}
