package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// snapshot is a point-in-time view of the state, held as a read transaction.
type snapshot struct {
	m  *machine
	f  *stateFile
	tx *bbolt.Tx
}

// Snapshot implements raft.FSM. It takes microseconds, because Persist copies the data
// while commands continue to be applied.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	if m.applied.Load() > m.raftIndex { // raft would label the snapshot with too low an index
		return nil, errStateAhead
	}
	if m.stopped { // raft assumes that the skipped entries were applied
		return nil, errPoisoned
	}
	f := m.acquire()
	tx, err := f.db.Begin(false)
	if err != nil {
		return nil, errors.Join(err, m.release(f))
	}
	return &snapshot{m, f, tx}, nil
}

// Persist implements raft.FSMSnapshot.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := s.tx.WriteTo(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s *snapshot) Release() {
	if err := errors.Join(s.tx.Rollback(), s.m.release(s.f)); err != nil {
		s.m.log.Warn("snapshot could not be released", "err", err)
	}
}

var errStateAhead = errors.New("cluster: the state is ahead of the log of this node")

// Restore implements raft.FSM.
func (m *machine) Restore(from io.ReadCloser) error {
	applied, err := m.replace(from)
	if err == nil {
		m.applyMu.Lock()
		defer m.applyMu.Unlock()
		m.raftIndex = applied
	}
	return err
}

// adopt installs a state that did not come from raft.
func (m *machine) adopt(from io.Reader) error {
	_, err := m.replace(from)
	return err
}

// replace installs the state read from from and returns its applied index. It writes a
// new file and validates every page before it switches over. The current state stays in
// place after an error, or if it is newer. Commands continue to be applied during the
// transfer, which may be slow.
func (m *machine) replace(from io.Reader) (applied uint64, err error) {
	path := m.nextPath()
	db, err := writeState(path, from)
	if err != nil {
		return 0, errors.Join(err, removeIfExists(path))
	}
	err = db.View(func(tx *bbolt.Tx) error {
		applied = getUint(tx, appliedKey)
		return nil
	})
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	if err != nil || applied < m.applied.Load() {
		return applied, errors.Join(err, db.Close(), os.Remove(path))
	}
	m.mu.Lock()
	old := m.current
	m.current = &stateFile{db: db, refs: 1}
	m.mu.Unlock()
	m.reloadLists()
	m.notify([]Change{{Kind: Reloaded, Index: applied}})
	m.applied.Store(applied)
	m.progress.broadcast()
	return applied, m.release(old)
}

func writeState(path string, from io.Reader) (*bbolt.DB, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600) //nolint:gosec // the path is in the registry's directory
	if err != nil {
		return nil, err
	}
	_, err = io.Copy(f, bufio.NewReaderSize(from, 1<<20))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	if err := checkPages(path); err != nil {
		return nil, err
	}
	db, err := openBolt(path, disposable)
	if err != nil {
		return nil, err
	}
	err = checkState(db)
	if err == nil {
		err = prepareState(db) // later writes use the current schema
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// checkState rejects a state that lacks a bucket or has an unsupported schema.
func checkState(db *bbolt.DB) error {
	err := db.View(func(tx *bbolt.Tx) error {
		for _, name := range baseBuckets() {
			if tx.Bucket(name) == nil {
				return fmt.Errorf("%w: the snapshot has no bucket %s", ErrDamaged, name)
			}
		}
		if v := getUint(tx, schemaKey); v < oldSchema || v > schemaOf(commandVersion) {
			return fmt.Errorf("the snapshot has schema %d, this version knows %d", v, schemaOf(commandVersion))
		}
		return nil
	})
	return err
}

func removeIfExists(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
