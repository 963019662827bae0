package cluster

import (
	"sync"
	"time"
)

// diskHangTimeout is how long a write to the log may take. A leader whose disk hangs
// keeps sending raft heartbeats, so no other node would take over unless it isolates
// itself. Including the election that follows, claims succeed again within the 3 s that
// offers wait.
const diskHangTimeout = 1500 * time.Millisecond

// watchDisk isolates raft from the other nodes while the disk is unresponsive.
// Meanwhile the node follows a feed, like a non-voter, and keeps its rooms.
func (n *Node) watchDisk() {
	tick := time.NewTicker(heartbeatInterval)
	defer tick.Stop()
	for {
		select {
		case <-n.ctx.Done():
			return
		case <-tick.C:
		}
		hung := n.store.stalledFor() > diskHangTimeout
		if n.hung.Swap(hung) == hung {
			continue
		}
		n.layer.setIsolated(hung)
		if hung {
			n.log.Error("the registry disk is unresponsive: other nodes continue without this one")
		} else {
			n.log.Info("the registry disk is responsive again")
		}
	}
}

// writeTimer measures how long the disk has made no progress. Two writes may overlap,
// because raft appends while it truncates the other end of its log.
type writeTimer struct {
	mu    sync.Mutex // guards the rest
	count int
	since time.Time // when the first write started or another one last finished
}

func (w *writeTimer) begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.count++; w.count == 1 {
		w.since = time.Now()
	}
}

func (w *writeTimer) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count--
	w.since = time.Now()
}

// stalledFor returns how long writes have been pending without progress, or 0 if none
// is.
func (s *logStore) stalledFor() time.Duration {
	s.writing.mu.Lock()
	defer s.writing.mu.Unlock()
	if s.writing.count == 0 {
		return 0
	}
	return time.Since(s.writing.since)
}
