// Package diskqueue keeps data on disk until a receiver has accepted it, without making the
// producer wait for the disk or the receiver.
//
// A [File] is a locked bbolt file that is replaced if it is corrupt. A [Writer] collects
// values in memory and commits them in batches. A [Ledger] charges values to rooms, so that a
// full queue drops those of the largest. The webhook outbox uses these with its own buckets.
// A [Queue] combines them into a first-in, first-out queue.
package diskqueue

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/boltfile"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/base/osfile"
)

// MetaBucket is the bucket that holds a file's format and ID.
const MetaBucket = "meta"

const (
	keyID         = "outbox"
	keyFormat     = "format"
	currentFormat = "1"

	lockTimeout = 2 * time.Second
)

// ErrInUse means that another process has the file open.
var ErrInUse = errors.New("the outbox is in use by another process")

// errNewerFormat means that a later version wrote the file, which must not be treated
// as corruption.
var errNewerFormat = errors.New("the outbox was written by a later version")

// File is a bbolt file whose methods return an error where corruption makes bbolt panic.
type File struct {
	// SharedSpace may be set before the first Append.
	SharedSpace diskspace.Shared

	path string
	id   string

	writeMu      sync.Mutex // serializes writes and guards the fields below; acquired before mu
	allowance    int64      // bytes of pages that the file may use, as of the last Append
	shrinkFailed time.Time

	mu sync.RWMutex // held by readers
	db *bbolt.DB    // replaced with both locks held
}

// OpenFile opens or creates a file and calls load in a write transaction. If the file is
// corrupt or load rejects it, OpenFile renames it, calls onDamage and starts again with a
// new one.
func OpenFile(path string, load func(*bbolt.Tx) error, onDamage func(backup string, err error)) (*File, error) {
	f, err := openFile(path, load)
	if err == nil || !isCorruption(err) {
		return f, err
	}
	backup := path + ".damaged-" + time.Now().UTC().Format("20060102T150405.000")
	if renameErr := osfile.Rename(path, backup); renameErr != nil {
		return nil, errors.Join(err, renameErr)
	}
	onDamage(backup, err)
	return openFile(path, load)
}

// isCorruption reports whether err comes from damaged content.
func isCorruption(err error) bool {
	var system syscall.Errno
	return !errors.As(err, &system) && !errors.Is(err, ErrInUse) && !errors.Is(err, errNewerFormat)
}

func openBolt(path string) (*bbolt.DB, error) {
	db, err := boltfile.Open(path, lockTimeout)
	if err == nil {
		db.AllocSize = growthStep
	}
	return db, err
}

func openFile(path string, load func(*bbolt.Tx) error) (*File, error) {
	db, err := openBolt(path)
	if errors.Is(err, boltfile.ErrInUse) {
		return nil, ErrInUse
	}
	if err != nil {
		return nil, fmt.Errorf("open the outbox: %w", err)
	}
	_ = os.Remove(path + shrinkSuffix) // it exists only after a crash
	f := &File{path: path, db: db, allowance: math.MaxInt64}
	err = f.Update(func(tx *bbolt.Tx) error {
		if err := tx.ForEach(func(_ []byte, b *bbolt.Bucket) error { return checkKeys(b, 1) }); err != nil {
			return err
		}
		if err := f.loadMeta(tx); err != nil {
			return err
		}
		return load(tx)
	})
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// checkKeys fails if a search does not find each key of b, or of the buckets that are nested in it
// up to a depth. Such a record could never be removed. Tx.Check would panic on its own goroutine.
func checkKeys(b *bbolt.Bucket, depth int) error {
	var previous []byte
	search := b.Cursor()
	return b.ForEach(func(key, value []byte) error {
		if found, _ := search.Seek(key); !bytes.Equal(found, key) || bytes.Compare(previous, key) >= 0 {
			return fmt.Errorf("%w: its keys are out of order", boltfile.ErrDamaged)
		}
		previous = key
		if value == nil && depth > 0 && b.Bucket(key) != nil {
			return checkKeys(b.Bucket(key), depth-1)
		}
		return nil
	})
}

// loadMeta initializes or validates MetaBucket.
func (f *File) loadMeta(tx *bbolt.Tx) error {
	meta, err := tx.CreateBucketIfNotExists([]byte(MetaBucket))
	if err != nil {
		return err
	}
	switch format := meta.Get([]byte(keyFormat)); {
	case format == nil:
		f.id = strings.ToLower(rand.Text()[:10])
		return errors.Join(meta.Put([]byte(keyFormat), []byte(currentFormat)), meta.Put([]byte(keyID), []byte(f.id)))
	case string(format) != currentFormat:
		return errNewerFormat
	}
	f.id = string(meta.Get([]byte(keyID)))
	if f.id == "" {
		return errors.New("the outbox has no id")
	}
	return nil
}

// ID returns the random ID that the file got when it was created.
func (f *File) ID() string { return f.id }

// View runs op in a read-only transaction.
func (f *File) View(op func(*bbolt.Tx) error) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return boltfile.Guard(func() error { return f.db.View(op) })
}

// Update runs op in a durable transaction that adds no records. It may use the disk's reserve.
func (f *File) Update(op func(*bbolt.Tx) error) error {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	return boltfile.Guard(func() error { return f.db.Update(op) })
}

// Close closes and unlocks the file.
func (f *File) Close() error {
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	return boltfile.Guard(f.db.Close)
}
