package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// Raft panics on an unreadable log, in goroutines where the panic cannot be recovered.
// Everything that it will read is therefore validated before it starts.

// openChecked validates and opens a bbolt file that an earlier process may have left in
// any state. A shared lock keeps writers out during validation.
func openChecked(path string) (*bbolt.DB, error) {
	switch info, err := os.Stat(path); {
	case errors.Is(err, os.ErrNotExist), err == nil && info.Size() == 0:
		// Every version creates this directory right after the log.
		dir := filepath.Dir(path)
		if _, err := os.Stat(filepath.Join(dir, "snapshots")); err == nil {
			return nil, fmt.Errorf("%w: %s is missing or empty, but the registry was used before; move %s away, then restore a backup or start empty", ErrDamaged, path, dir)
		}
	case err == nil:
		if err := withSharedLock(path, checkFile); err != nil {
			return nil, err
		}
	}
	return openBolt(path, durable)
}

// check validates every log entry, and verifies that the log is consistent with the
// snapshot that the state was restored from. snapshot is nil if there is none.
func (s *logStore) check(voter string, snapshot *raft.SnapshotMeta, multiNode bool) error {
	var previous, term uint64
	servers := raft.Configuration{}
	if snapshot != nil {
		servers = snapshot.Configuration
	}
	err := s.db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(logBucket).ForEach(func(k, v []byte) error {
			if len(k) != 8 {
				return fmt.Errorf("%w: log entry %x", ErrDamaged, k)
			}
			index := binary.BigEndian.Uint64(k)
			switch {
			case previous == 0 && snapshot == nil && index != 1, previous == 0 && snapshot != nil && index > snapshot.Index+1:
				return fmt.Errorf("%w: the log starts at entry %d, and no readable snapshot covers the earlier entries", ErrDamaged, index)
			case previous != 0 && index != previous+1:
				return fmt.Errorf("%w: log entry %d is missing", ErrDamaged, previous+1)
			}
			entry, err := decodeEntry(index, v)
			if err != nil {
				return err
			}
			if entry.Term < term || entry.Type > raft.LogConfiguration {
				return fmt.Errorf("%w: log entry %d has an invalid term or type", ErrDamaged, index)
			}
			if needs := gatedVersion(&entry); needs > commandVersion {
				return fmt.Errorf("%w: log entry %d has version %d, this version knows %d", ErrDamaged, index, needs, commandVersion)
			}
			if entry.Type == raft.LogConfiguration {
				if servers, err = decodeConfiguration(entry); err != nil {
					return err
				}
			}
			s.noteVersion(&entry)
			previous, term = index, entry.Term
			return nil
		})
	})
	if err != nil {
		return err
	}
	if previous == 0 && multiNode && snapshot == nil && s.mayBeEmpty() {
		return nil
	}
	if multiNode && snapshot != nil && previous < snapshot.Index {
		return s.DeleteRange(0, previous) // the snapshot came from another node and covers the whole log
	}
	if previous == 0 && snapshot == nil && s.has(clusterKey) && !s.has(commitKey) { // it was never a voter
		return fmt.Errorf("%w: start this node with a cluster port", ErrCompany)
	}
	if previous == 0 {
		return fmt.Errorf("%w: the log is empty", ErrDamaged)
	}
	if snapshot != nil && previous < snapshot.Index {
		return fmt.Errorf("%w: the log ends at entry %d, before the snapshot at entry %d: they do not belong together", ErrDamaged, previous, snapshot.Index)
	}
	if now, err := s.GetUint64(termKey); err != nil || now < term {
		return fmt.Errorf("%w: the log has entries newer than the stored term", ErrDamaged)
	}
	alone := len(servers.Servers) == 1
	if alone && !multiNode && string(servers.Servers[0].ID) != voter {
		return fmt.Errorf("%w: the log belongs to a different voter", ErrDamaged)
	}
	if !alone && !multiNode {
		return fmt.Errorf("%w: start this node with a cluster port", ErrCompany)
	}
	return nil
}

// mayBeEmpty reports whether an empty log is valid: the node has not joined a cluster
// yet, or has joined one as a non-voter.
func (s *logStore) mayBeEmpty() bool {
	_, newErr := s.Get(newKey)
	_, clusterErr := s.Get(clusterKey)
	return newErr == nil || clusterErr == nil
}

// decodeConfiguration wraps raft.DecodeConfiguration and turns its panic into an error.
func decodeConfiguration(l raft.Log) (c raft.Configuration, err error) {
	defer func() {
		if recover() != nil {
			err = fmt.Errorf("%w: log entry %d", ErrDamaged, l.Index)
		}
	}()
	return raft.DecodeConfiguration(l.Data), nil
}

// snapshots is raft's snapshot store, with unreadable snapshots hidden.
type snapshots struct {
	*raft.FileSnapshotStore
	bad map[string]bool // by ID; written before raft starts
}

// List implements raft.SnapshotStore. It returns the newest snapshot first.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	list, err := s.FileSnapshotStore.List()
	var good []*raft.SnapshotMeta
	for _, meta := range list {
		if !s.bad[meta.ID] {
			good = append(good, meta)
		}
	}
	return good, err
}

// checkMeta verifies the restored snapshot against its metadata, which no checksum
// covers. Raft resumes after meta.Index, so a wrong index would repeat or skip entries.
// The log must hold no command or configuration entry between the applied index and
// meta.Index.
func (n *Node) checkMeta(meta *raft.SnapshotMeta) error {
	applied := n.machine.applied.Load()
	last, known := n.store.lastCommand(meta.Index)
	if meta.Version < 1 || meta.Index < applied || known && last != applied || !known && meta.Index != applied && n.port == nil {
		return fmt.Errorf("%w: the snapshot is at entry %d, but its metadata says %d", ErrDamaged, applied, meta.Index)
	}
	return nil
}

// restore loads the newest readable snapshot into the state machine and returns its
// metadata, or nil if there is none.
func (n *Node) restore(s *snapshots) (*raft.SnapshotMeta, error) {
	list, err := s.List()
	if err != nil {
		return nil, err
	}
	for _, meta := range list {
		_, from, err := s.Open(meta.ID) // reads the whole snapshot and verifies its checksum
		if err == nil {
			err = n.machine.Restore(from)
			from.Close()
		}
		if err == nil {
			err = n.checkMeta(meta)
		}
		if err == nil {
			return meta, nil
		}
		n.log.Warn("skipping unreadable snapshot", "snapshot", meta.ID, "err", err)
		s.bad[meta.ID] = true
	}
	return nil, nil //nolint:nilnil // a new registry has no snapshot
}
