package diskqueue

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/base/boltfile"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

const (
	// workspace is what a commit may need beyond the file's allowance, because bbolt reuses
	// the pages that it frees only in later transactions.
	workspace = 4 * MaxBatchBytes
	// minBacklog is the bytes that a file may hold however full its disk is.
	minBacklog = 1 << 20
	growthStep = 4 << 20

	// Shrink rewrites a file of at least minShrink bytes. maxShrinkCopy limits how long
	// commits wait for that.
	minShrink        = 2 << 20
	maxShrinkCopy    = 16 << 20
	shrinkRetryDelay = time.Minute
	shrinkSuffix     = ".shrinking"
)

// spare returns the bytes by which a file of the given size may grow, which may be negative. Beside
// another writer, it grows to at most a quarter of the sum of that one's space and its own size.
func (f *File) spare(size, free int64) int64 {
	spare := free - diskspace.Reserve - workspace
	if f.SharedSpace != nil {
		if left, shared := f.SharedSpace(); shared {
			return min(spare, (size+left-workspace)/4-size)
		}
	}
	return spare
}

// Append runs op in a durable transaction that leaves diskspace.Reserve free. The file holds
// records of stored bytes, and op must delete enough of them to stay within limit. If the file
// would still grow too far, Append returns diskspace.ErrLow.
func (f *File) Append(stored int64, op func(tx *bbolt.Tx, limit int64) error) error {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	limit := int64(math.MaxInt64)
	if free, known := diskspace.Free(f.path); known {
		size, used, err := f.measure()
		if err != nil {
			return err
		}
		if spare := f.spare(size, free); spare >= 0 {
			f.allowance = size + spare
		} else { // the file keeps its pages: deleting records would not give the disk any space
			f.allowance = min(f.allowance, size)
		}
		f.allowance = max(f.allowance, 2*minBacklog)
		limit = max(stored+(f.allowance-used)/2, minBacklog) // records may fill only half of their pages
		f.db.MaxSize = int(min(f.allowance+workspace+growthStep, math.MaxInt))
		defer func() { f.db.MaxSize = 0 }()
	}
	err := boltfile.Guard(func() error { return f.db.Update(func(tx *bbolt.Tx) error { return op(tx, limit) }) })
	if errors.Is(err, bolterrors.ErrMaxSizeReached) {
		return diskspace.ErrLow
	}
	return err
}

// measure returns the bytes of the file's pages, and of those that are in use. The caller holds
// f.writeMu.
func (f *File) measure() (size, used int64, err error) {
	err = f.View(func(tx *bbolt.Tx) error {
		stats := f.db.Stats()
		size = tx.Size()
		used = size - int64(stats.FreePageN+stats.PendingPageN)*int64(f.db.Info().PageSize)
		return nil
	})
	return size, used, err
}

// Shrink gives a file's unused pages back to the disk, if they are most of it. After an error
// the file remains usable, and Shrink does nothing for a while.
func (f *File) Shrink() error {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	if time.Since(f.shrinkFailed) < shrinkRetryDelay {
		return nil
	}
	size, used, err := f.measure()
	if err == nil && size >= minShrink && used <= min(size/4, maxShrinkCopy) {
		if free, known := diskspace.Free(f.path); !known || free >= 4*used {
			err = boltfile.Guard(f.rewrite)
		}
	}
	if err != nil {
		f.shrinkFailed = time.Now()
		return fmt.Errorf("shrink the outbox: %w", err)
	}
	return nil
}

// rewrite replaces the file with a compact copy. The caller holds f.writeMu.
func (f *File) rewrite() error {
	temp := f.path + shrinkSuffix
	if err := os.RemoveAll(temp); err != nil {
		return err
	}
	db, err := openBolt(temp)
	if err != nil {
		return err
	}
	if err := boltfile.Guard(func() error { return bbolt.Compact(db, f.db, 0) }); err != nil {
		return errors.Join(err, db.Close(), os.Remove(temp))
	}
	f.mu.Lock()
	f.db, err = boltfile.Replace(f.path, f.db, db)
	f.mu.Unlock()
	return errors.Join(err, atomicfile.SyncDir(filepath.Dir(f.path)))
}
