package cluster

import (
	"errors"
	"fmt"
	"math/bits"
	"os"
	"runtime"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/sluicemedia/sluice/internal/base/boltfile"
)

// durability specifies whether a file must survive a machine crash.
type durability int

const (
	durable    durability = iota // every transaction is synced
	disposable                   // never synced; the file is rebuilt at every start
)

// initialMmapSize reserves address space, not memory or disk. When a file outgrows its
// mapping, writers wait for all readers, and a snapshot reads for seconds.
const initialMmapSize = 1 << 30

func openBolt(path string, d durability) (*bbolt.DB, error) {
	o := &bbolt.Options{
		Timeout:        time.Nanosecond, // do not wait for the file lock
		FreelistType:   bbolt.FreelistMapType,
		NoFreelistSync: true,
		NoSync:         d == disposable,
		NoGrowSync:     d == disposable,
	}
	// On Windows, a file grows to the size of its mapping.
	if bits.UintSize == 64 && runtime.GOOS != "windows" {
		o.InitialMmapSize = initialMmapSize
	}
	db, err := tryOpen(path, o)
	if err != nil {
		return nil, err
	}
	db.AllocSize = 1 << 20
	return db, nil
}

// withSharedLock validates the meta pages of a file, and keeps writers out while fn runs.
func withSharedLock(path string, fn func(*os.File) error) error {
	var file *os.File
	db, err := tryOpen(path, &bbolt.Options{
		Timeout: time.Nanosecond, ReadOnly: true,
		OpenFile: func(name string, flag int, mode os.FileMode) (_ *os.File, err error) {
			file, err = os.OpenFile(name, flag, mode) //nolint:gosec // the path is in the registry's directory
			return file, err
		},
	})
	if err != nil {
		return err
	}
	err = fn(file)
	boltfile.Unlock(file) // bbolt unlocks only files that it writes
	return errors.Join(err, db.Close())
}

func tryOpen(path string, o *bbolt.Options) (*bbolt.DB, error) {
	db, err := bbolt.Open(path, 0o600, o)
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("%w: %s", ErrInUse, path)
	}
	if errors.Is(err, bolterrors.ErrInvalid) || errors.Is(err, bolterrors.ErrChecksum) || errors.Is(err, bolterrors.ErrVersionMismatch) {
		return nil, fmt.Errorf("%w: %s: %w", ErrDamaged, path, err)
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	return db, nil
}

// updateBolt runs fn in a write transaction. Tests set fault to inject errors.
func updateBolt(db *bbolt.DB, fault func() error, fn func(*bbolt.Tx) error) error {
	if fault != nil {
		if err := fault(); err != nil {
			return err
		}
	}
	return db.Update(fn)
}
