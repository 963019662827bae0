package cluster

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// diskHangTimeout is how long a write to the log may take. A leader whose disk hangs
// keeps sending raft heartbeats, so no other node would take over unless it isolates
// itself. Including the election that follows, claims succeed again within the 3 s that
// offers wait.
const diskHangTimeout = 1500 * time.Millisecond

// diskWatchdog tracks whether the disk accepts writes to the log and the state.
type diskWatchdog struct {
	log     *slog.Logger
	store   *logStore
	machine *machine
	hung    atomic.Bool // the disk is unresponsive
}

// lastWriteErr returns the errors of the last writes to the log and the state, or nil.
func (w *diskWatchdog) lastWriteErr() error {
	return errors.Join(w.store.lastWriteErr(), w.machine.lastWriteErr())
}

// err returns an error if the disk hangs or refuses writes, so that this node
// cannot keep up with the log.
func (w *diskWatchdog) err() error {
	if w.hung.Load() {
		return errDiskHung
	}
	return w.lastWriteErr()
}

// run isolates raft from the other nodes while the disk is unresponsive.
// Meanwhile the node follows a feed, like a non-voter, and keeps its rooms.
func (w *diskWatchdog) run(ctx context.Context, setIsolated func(bool)) {
	tick := time.NewTicker(heartbeatInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		hung := w.store.stalledFor() > diskHangTimeout
		if w.hung.Swap(hung) == hung {
			continue
		}
		setIsolated(hung)
		if hung {
			w.log.Error("the registry disk is unresponsive: other nodes continue without this one")
		} else {
			w.log.Info("the registry disk is responsive again")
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
	w.count++
	if w.count == 1 {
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
