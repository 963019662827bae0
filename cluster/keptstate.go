package cluster

import (
	"errors"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/osfile"
)

// keptStateFile holds the state of a node whose log has stopped: a former voter, one that has diverged, or
// one whose log could not be written. If the voters are lost, it may be the only current copy of the registry.
// Only Recover and BackupDir read it, and the node deletes it once its log has passed it.
const keptStateFile = "kept.db"

// keepNewerState renames a state file in dir to keptStateFile if it is ahead of the log and of
// that file. No state file may be open.
func keepNewerState(dir string, store *logStore) error {
	last, err := store.LastIndex()
	if err != nil {
		return err
	}
	if divergedAtStart(store) {
		return nil
	}
	paths, err := filepath.Glob(filepath.Join(dir, "fsm-*"))
	kept := filepath.Join(dir, keptStateFile)
	for _, path := range paths {
		keptIndex, _ := inspectState(kept)
		if index, size := inspectState(path); index > max(last, keptIndex) {
			err = errors.Join(err, trimAndSync(path, size), osfile.Rename(path, kept))
		}
	}
	return err
}

// inspectState returns the applied index of a state file and the bytes that it uses, or zeros if
// it is missing or damaged.
func inspectState(path string) (applied uint64, size int64) {
	if checkPages(path) != nil {
		return 0, 0
	}
	db, err := tryOpen(path, &bbolt.Options{ReadOnly: true})
	if err != nil {
		return 0, 0
	}
	defer func() { _ = db.Close() }() // read-only
	if checkState(db) == nil {
		_ = db.View(func(tx *bbolt.Tx) error { // fails only after Close
			applied, size = getUint(tx, appliedKey), tx.Size()
			return nil
		})
	}
	return applied, size
}

// trimAndSync frees the reserve of a state file, which the next one needs, and makes the rest durable.
func trimAndSync(path string, size int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0) //nolint:gosec // the path is in the registry's directory
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(size), f.Sync(), f.Close())
}

// keepsState reports whether a state that is ahead of the log is worth keeping. A node that was
// never a voter fetches its state again, unless it has left the cluster with the only copy.
func (n *Node) keepsState() bool {
	last, _ := n.store.LastIndex() // fails only after Close
	return last > 0 || n.history.standing() == diverged
}

// closeState closes the state file, and keeps it if it is ahead of the log.
func (n *Node) closeState() error {
	if last, err := n.store.LastIndex(); err != nil || !n.keepsState() || n.machine.applied.Load() <= last {
		return errors.Join(err, n.machine.Close())
	}
	if err := n.machine.current.db.Close(); err != nil {
		return err
	}
	if n.history.standing() != diverged && n.store.lastWriteErr() == nil {
		_ = n.history.remember(n.lastApplied()) // otherwise the next start compares only the log
	}
	return keepNewerState(n.machine.dir, n.store)
}

// removeOutdatedState deletes keptStateFile if the log has passed it. The running state is no
// substitute, because it is never synced.
func (n *Node) removeOutdatedState() error {
	path := filepath.Join(n.machine.dir, keptStateFile)
	if kept, _ := inspectState(path); kept > n.store.committed() {
		return nil
	}
	return removeIfExists(path)
}

// adoptKeptState installs keptStateFile if it exists and is newer than the state.
func (m *machine) adoptKeptState(dir string) error {
	err := m.adoptFile(filepath.Join(dir, keptStateFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
