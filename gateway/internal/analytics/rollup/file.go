package rollup

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/boltfile"
	"github.com/sluicemedia/sluice/internal/base/osfile"
)

// ErrNewerFormat is the error of Open for a file that a later release wrote. The file is unchanged.
var ErrNewerFormat = errors.New("the file has a newer format")

// A file is an open bbolt file in the current format.
type file struct {
	db *bbolt.DB
	id string
}

func openFile(path string, maxSize int64) (*file, error) {
	db, err := boltfile.Open(path, time.Nanosecond)
	if err != nil {
		return nil, err
	}
	db.AllocSize = int(min(1<<20, maxSize/32))
	f := &file{db: db}
	if err := boltfile.Guard(f.prepare); err != nil {
		_ = db.Close()
		return nil, err
	}
	return f, nil
}

// prepare checks the format, or creates the buckets of a new file.
func (f *file) prepare() error {
	err := f.db.View(func(tx *bbolt.Tx) error {
		if first, _ := tx.Cursor().First(); first == nil {
			return nil
		}
		meta := tx.Bucket([]byte(metaBucket))
		if meta == nil {
			return boltfile.ErrDamaged
		}
		found, _ := strconv.Atoi(string(meta.Get([]byte(formatKey))))
		if found > format {
			return fmt.Errorf("%w: %d, and this release reads %d", ErrNewerFormat, found, format)
		}
		f.id = string(meta.Get([]byte(idKey)))
		if found != format || f.id == "" || tx.Bucket([]byte(originsBucket)) == nil {
			return boltfile.ErrDamaged
		}
		_, err := allOrigins(tx)
		return err
	})
	if err != nil || f.id != "" {
		return err
	}
	f.id = rand.Text()[:12]
	return f.db.Update(func(tx *bbolt.Tx) error {
		meta, err := tx.CreateBucket([]byte(metaBucket))
		if err != nil {
			return err
		}
		_, err = tx.CreateBucket([]byte(originsBucket))
		return cmp.Or(err, meta.Put([]byte(formatKey), []byte(strconv.Itoa(format))), meta.Put([]byte(idKey), []byte(f.id)))
	})
}

// usedSize returns the size of the pages that hold data.
func (f *file) usedSize(tx *bbolt.Tx) int64 {
	stats := f.db.Stats()
	return tx.Size() - int64(stats.FreePageN+stats.PendingPageN)*int64(f.db.Info().PageSize)
}

// compactTo writes the data to a new file without free pages.
func (f *file) compactTo(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	if err != nil {
		return err
	}
	db.AllocSize = f.db.AllocSize
	err = boltfile.Guard(func() error { return bbolt.Compact(db, f.db, 16<<20) })
	if err = cmp.Or(err, db.Sync(), db.Close()); err != nil {
		_ = os.Remove(path)
	}
	return err
}

// view runs fn in a read transaction.
func (s *Store) view(fn func(*bbolt.Tx) error) error {
	s.fileMu.RLock()
	f := s.file
	err := boltfile.Guard(func() error { return f.db.View(fn) })
	s.fileMu.RUnlock()
	if errors.Is(err, boltfile.ErrDamaged) {
		s.writeMu.Lock()
		defer s.writeMu.Unlock()
		if s.file == f {
			s.replaceDamaged(err)
		}
	}
	return err
}

// update runs fn in a write transaction, in which the file may grow to maxSize, or freely if that
// is 0. The caller holds writeMu.
func (s *Store) update(maxSize int64, fn func(*bbolt.Tx) error) error {
	if s.fault != nil {
		if err := s.fault(); err != nil {
			return err
		}
	}
	s.file.db.MaxSize = int(min(maxSize, int64(^uint(0)>>1)))
	err := boltfile.Guard(func() error { return s.file.db.Update(fn) })
	if errors.Is(err, boltfile.ErrDamaged) {
		s.replaceDamaged(err)
	}
	return err
}

// openOrSetAside opens the file, or a new one if it is damaged.
func (s *Store) openOrSetAside() (*file, error) {
	f, err := openFile(s.cfg.Path, s.cfg.MaxSize)
	if errors.Is(err, boltfile.ErrDamaged) {
		return s.setAside(err)
	}
	return f, err
}

// setAside renames the file and creates an empty one.
func (s *Store) setAside(damage error) (*file, error) {
	aside := s.cfg.Path + ".damaged"
	if err := osfile.Rename(s.cfg.Path, aside); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	s.cfg.Logger.Error("the analytics roll-ups are damaged; starting with empty ones", "moved_to", aside, "err", damage)
	return openFile(s.cfg.Path, s.cfg.MaxSize)
}

// replaceDamaged continues with an empty file. The caller holds writeMu.
func (s *Store) replaceDamaged(damage error) {
	if !boltfile.CanRenameOpen {
		_ = s.file.db.Close() // it waits for readers
	}
	f, err := s.setAside(damage)
	if err != nil {
		s.warn("cannot replace the damaged analytics roll-ups", "err", err)
		return
	}
	s.fileMu.Lock()
	defer s.fileMu.Unlock()
	_ = s.file.db.Close()
	s.file = f
}

// shrink rewrites the file without its free pages. The caller holds writeMu.
func (s *Store) shrink() error {
	temporary := s.cfg.Path + ".tmp"
	if err := s.file.compactTo(temporary); err != nil {
		return err
	}
	f, err := openFile(temporary, s.cfg.MaxSize)
	if err != nil {
		return err
	}
	s.fileMu.Lock()
	defer s.fileMu.Unlock()
	f.db, err = boltfile.Replace(s.cfg.Path, s.file.db, f.db)
	s.file = f
	return err
}
