package cluster

import (
	"encoding/json"
	"errors"
	"sync/atomic"

	"go.etcd.io/bbolt"
)

// standing is how a node's history relates to the leader's. See ADR 98.
type standing uint8

const (
	// confirmed: no difference is known, and none is left to check from before this start.
	confirmed standing = iota
	// unchecked: a command from before this start has yet to be compared with the leader's log.
	unchecked
	// disputed: a leader lacks one of this voter's commands, and the voter waits for another.
	disputed
	// diverged: the node has left the cluster. Only Recover ends this.
	diverged
)

var (
	// uncheckedKey holds the entryDigest for checkHistory until that has succeeded. Raft may append
	// the leader's entries before, so a later start cannot take the last one.
	uncheckedKey = []byte("SluiceUnchecked")
	divergedKey  = []byte("SluiceDiverged") // present once the node has left the cluster
)

// historyState owns a node's standing, and the keys that store it. It is safe for concurrent use after load.
type historyState struct {
	store *logStore
	// atStart is the last command from before this start. It is zero if there is none.
	atStart entryDigest
	hasLeft atomic.Bool
	refused atomic.Pointer[string] // the voter ID of the disputed leader
}

// load chooses the command to compare, before raft starts. If the node left the cluster in an earlier
// run, it returns the index at which it did instead, and true.
func (h *historyState) load() (divergedAt uint64, hasDiverged bool, err error) {
	if index, err := h.store.GetUint64(divergedKey); err == nil {
		return index, true, nil
	}
	if text, _ := h.store.Get(uncheckedKey); len(text) > 0 {
		return 0, false, json.Unmarshal(text, &h.atStart)
	}
	h.atStart = h.store.lastCommitted()
	return 0, false, h.remember(h.atStart)
}

func (h *historyState) standing() standing {
	switch {
	case h.isRefusing() && !h.hasLeft.Load():
		return disputed
	case h.hasLeft.Load(), h.store.has(divergedKey):
		return diverged
	case h.store.has(uncheckedKey):
		return unchecked
	default:
		return confirmed
	}
}

// isInConflict reports whether the standing is disputed or diverged, without reading the disk.
func (h *historyState) isInConflict() bool { return h.hasLeft.Load() || h.isRefusing() }

// remember stores a command for the next start to compare, unless an earlier one is still unchecked.
func (h *historyState) remember(entry entryDigest) error {
	if entry.Index == 0 || h.store.has(uncheckedKey) {
		return nil
	}
	text, err := json.Marshal(entry)
	if err != nil {
		return err
	}
	return h.store.putStable(uncheckedKey, text)
}

// confirm records that the leader has the command from before this start.
func (h *historyState) confirm() error {
	if h.standing() != unchecked {
		return nil
	}
	return h.store.putStable(uncheckedKey, nil)
}

// refuse disputes the leader with a voter ID, until settle.
func (h *historyState) refuse(voter string) { h.refused.Store(&voter) }

// settle ends a dispute, because a leader has this node's history.
func (h *historyState) settle() { h.refused.Store(nil) }

func (h *historyState) isRefusing() bool { return h.refused.Load() != nil }

func (h *historyState) refuses(voter string) bool {
	refused := h.refused.Load()
	return refused != nil && *refused == voter
}

// leave makes the standing diverged. The first call runs isolate, and then stores the index.
func (h *historyState) leave(index uint64, isolate func()) error {
	if h.hasLeft.Swap(true) {
		return nil
	}
	isolate()
	return h.store.putStable(divergedKey, indexKey(index))
}

// divergedAtStart reports whether the node left the cluster before it had compared its history once.
// Its running state may then be the other side's.
func divergedAtStart(s *logStore) bool { return s.has(divergedKey) && s.has(uncheckedKey) }

// resetStanding makes the stored standing confirmed.
func resetStanding(stable *bbolt.Bucket) error {
	return errors.Join(stable.Delete(uncheckedKey), stable.Delete(divergedKey))
}

func (s *logStore) has(key []byte) bool {
	value, _ := s.Get(key)
	return len(value) > 0
}
