package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Sync waits until this node has applied everything that was committed before the call.
// Reads that follow are as current as reads on the leader.
func (n *Node) Sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for {
		voter, changed := n.view.lead.get()
		var index uint64
		err := errNotLeader
		switch {
		case n.view.isLeader():
			index, err = n.readIndex(ctx)
		case voter != "" && voter != n.voter:
			err = n.client.callLeader(ctx, voter, changed, "index", nil, &index)
		}
		if err == nil {
			return n.waitApplied(ctx, index)
		}
		if err := pause(ctx, changed); err != nil {
			return fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
	}
}

// readIndex verifies that this node is the leader and returns the index of the last
// committed entry that reaches the state machine.
func (n *Node) readIndex(ctx context.Context) (uint64, error) {
	if !n.view.isLeader() {
		return 0, errNotLeader
	}
	term := n.raft.CurrentTerm()
	if err := n.beginTerm(ctx, term); err != nil {
		return 0, err
	}
	index := n.raft.CommitIndex()
	if err := n.await(ctx, n.raft.VerifyLeader); err != nil || n.raft.CurrentTerm() != term {
		return 0, errNotLeader
	}
	if last, ok := n.store.lastCommand(index); ok {
		return last, ctx.Err()
	}
	return n.machine.applied.Load(), ctx.Err() // the entry was compacted into a snapshot of this state
}

// beginTerm commits an entry of this leader's term, unless it has. Only then does it know its
// predecessor's commits, and that its log is the cluster's.
func (n *Node) beginTerm(ctx context.Context, term uint64) error {
	if n.barrier.Load() == term {
		return nil
	}
	own := []entryDigest{n.history.atStart, n.lastApplied()}
	err := n.await(ctx, func() raft.Future { return n.raft.Barrier(leaderCallTimeout) })
	if err == nil {
		err = n.checkOwnLog(own)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errNotLeader, err)
	}
	n.barrier.Store(term)
	return nil
}

// await calls start and waits for the future or for ctx, because raft does not respond
// while its disk hangs.
func (n *Node) await(ctx context.Context, start func() raft.Future) error {
	if !n.addPending() {
		return fmt.Errorf("%w: closed", ErrNoLeader)
	}
	done := make(chan error, 1)
	go func() { // Close waits for n.pending
		defer n.pending.Done()
		done <- start().Error()
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// lastCommand returns the index of the last command or configuration entry at or before
// index. It returns false if the log does not reach back that far.
func (s *logStore) lastCommand(index uint64) (uint64, bool) {
	for ; ; index-- {
		var l raft.Log
		if s.GetLog(index, &l) != nil {
			return 0, false
		}
		if l.Type == raft.LogCommand || l.Type == raft.LogConfiguration {
			return index, true
		}
	}
}

// pause waits briefly before a retry, or until changed is closed.
func pause(ctx context.Context, changed <-chan struct{}) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-changed:
	case <-time.After(20 * time.Millisecond):
	}
	return nil
}

// replay applies the entries that are known to be committed, so that a node that starts
// without a quorum can serve reads. Raft delivers them again later.
func (n *Node) replay() error {
	commit, err := n.store.GetUint64(commitKey)
	if errors.Is(err, errNoKey) {
		return nil
	}
	last, lastErr := n.store.LastIndex()
	if err = errors.Join(err, lastErr); err != nil {
		return err
	}
	var logs []*raft.Log
	for i := n.machine.applied.Load() + 1; i <= min(commit, last); i++ {
		var l raft.Log
		if err := n.store.GetLog(i, &l); err != nil {
			return err
		}
		if l.Type == raft.LogCommand || l.Type == raft.LogConfiguration {
			logs = append(logs, &l)
		}
		if len(logs) == maxBatch {
			n.machine.catchUp(logs)
			logs = nil
		}
	}
	n.machine.catchUp(logs)
	return nil
}

// notifier wakes all waiting goroutines when an event occurs, such as an applied entry.
type notifier struct {
	mu      sync.Mutex // guards the rest
	ch      chan struct{}
	waiting bool
}

// wait returns a channel that the next broadcast closes.
func (n *notifier) wait() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.waiting {
		n.ch, n.waiting = make(chan struct{}), true
	}
	return n.ch
}

func (n *notifier) broadcast() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.waiting {
		close(n.ch)
		n.waiting = false
	}
}

// waitApplied waits until the entry at index is applied.
func (m *machine) waitApplied(ctx context.Context, index uint64) error {
	for m.applied.Load() < index {
		moved := m.progress.wait()
		if m.applied.Load() >= index {
			break
		}
		select {
		case <-moved:
		case <-m.stopping:
			return errPoisoned
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
