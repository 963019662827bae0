package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/sluicemedia/sluice/internal/base/boltfile"
)

const (
	// copyTimeout is how long BackupDir tries to copy a file between two of the node's writes.
	copyTimeout    = time.Minute
	copyRetryDelay = 5 * time.Millisecond
)

var errChanged = errors.New("the node wrote to the registry during every attempt to copy it")

// BackupDir writes a backup of the registry in dir, like [Node.Backup]. A node may be running
// there, because dir is neither locked nor changed. Temporary copies are made under tempDir. It
// returns ErrNotFound if dir has no registry, as on a stopped node that was never a voter.
func BackupDir(ctx context.Context, dir, tempDir string, w io.Writer) (err error) {
	if _, err := os.Stat(filepath.Join(dir, logFile)); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: the directory holds no registry", ErrNotFound)
	}
	work, err := os.MkdirTemp(tempDir, "registry-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	if err := copyLog(ctx, dir, work); err != nil {
		return err
	}
	n := &Node{log: slog.New(slog.DiscardHandler)}
	n.store, err = openLogStore(filepath.Join(work, logFile), nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.store.Close()) }()
	n.machine, err = openMachine(Config{Dir: work, Log: n.log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.machine.Close()) }()
	n.machine.stop() // a failed write must end the backup, and not be retried
	files, err := raft.NewFileSnapshotStoreWithLogger(work, snapshotsKept, newRaftLog(n.log))
	if err != nil {
		return err
	}
	_, err = n.loadStored(&snapshots{FileSnapshotStore: files, bad: map[string]bool{}})
	if err != nil && !errors.Is(err, ErrNotFound) {
		return err
	}
	if err := n.machine.lastWriteErr(); err != nil {
		return err
	}
	if err := n.machine.adoptNewerState(ctx, dir, n.store); err != nil {
		return err
	}
	if n.machine.applied.Load() == 0 {
		return fmt.Errorf("%w: only a voter stores the registry: start this node, or back up a voter", ErrNotFound)
	}
	return n.Backup(func(int64) io.Writer { return w })
}

// HasDiverged reports whether the node in dir has left its cluster, because it has changes that the
// leader lacks. It uses dir and tempDir like [BackupDir].
func HasDiverged(dir, tempDir string) (_ bool, err error) {
	work, err := os.MkdirTemp(tempDir, "registry-")
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	copied := filepath.Join(work, logFile)
	switch err := copyBolt(filepath.Join(dir, logFile), copied); {
	case errors.Is(err, errChanged): // a node that has left receives no entries
		return false, nil
	case err != nil:
		return false, err
	}
	store, err := openLogStore(copied, nil)
	if err != nil {
		return false, err
	}
	return store.has(divergedKey), store.Close()
}

// copyLog copies the log, and then the snapshots. In that order, the newest snapshot covers every
// entry that the node has removed from the log.
func copyLog(ctx context.Context, from, to string) error {
	return retryWhileChanged(ctx, func() error {
		if err := copyBolt(filepath.Join(from, logFile), filepath.Join(to, logFile)); err != nil {
			return err
		}
		source, target := filepath.Join(from, "snapshots"), filepath.Join(to, "snapshots")
		if _, err := os.Stat(source); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		err := os.CopyFS(target, os.DirFS(source))
		if errors.Is(err, fs.ErrNotExist) { // the node has completed or deleted a snapshot
			return errors.Join(errChanged, os.RemoveAll(target))
		}
		return err
	})
}

// adoptNewerState installs the state of the node in dir if that is ahead of its log. A member that
// does not vote has its registry only there.
func (m *machine) adoptNewerState(ctx context.Context, dir string, store *logStore) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	copied := filepath.Join(m.dir, "state.db")
	for _, entry := range entries {
		isOwnState := strings.HasPrefix(entry.Name(), "fsm-") && !divergedAtStart(store)
		if !isOwnState && entry.Name() != keptStateFile {
			continue
		}
		err := retryWhileChanged(ctx, func() error { return copyBolt(filepath.Join(dir, entry.Name()), copied) })
		if err == nil {
			err = m.adoptFile(copied)
		}
		// A state file is never synced, and the node may be receiving or deleting it.
		if err != nil && !errors.Is(err, ErrDamaged) && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (m *machine) adoptFile(path string) error {
	f, err := os.Open(path) //nolint:gosec // the path is in the registry's directory
	if err != nil {
		return err
	}
	return errors.Join(m.adopt(f), f.Close())
}

// copyBolt copies a bbolt file that another process may be writing. A transaction does not touch
// the pages of the one before it, so the copy is consistent if none was committed meanwhile.
// Otherwise it returns errChanged.
func copyBolt(from, to string) error {
	source, err := os.Open(from) //nolint:gosec // the path is in the registry's directory
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // read-only

	target, err := os.Create(to) //nolint:gosec // in a private temporary directory
	if err != nil {
		return err
	}
	before, size, err := boltfile.LastTransaction(source)
	if err != nil {
		return errors.Join(fmt.Errorf("%w: %s: %w", ErrDamaged, from, err), target.Close())
	}
	_, err = io.Copy(target, io.LimitReader(source, size))
	after, _, metaErr := boltfile.LastTransaction(source)
	if err := errors.Join(err, target.Close()); err != nil {
		return err
	}
	if metaErr != nil || after != before {
		return errChanged
	}
	return nil
}

// retryWhileChanged repeats attempt while it returns errChanged, for up to copyTimeout.
func retryWhileChanged(ctx context.Context, attempt func() error) error {
	for start := time.Now(); ; {
		if err := attempt(); !errors.Is(err, errChanged) || time.Since(start) > copyTimeout {
			return err
		}
		select {
		case <-time.After(copyRetryDelay):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
