package rollup

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

// A cutoff is the first minute and the first day to keep.
type cutoff struct{ minutesFrom, daysFrom int64 }

func (s *Store) retention() cutoff {
	now := s.cfg.Now()
	// Whole hours, so that nodes agree on the resolution of a query and deletions are rare.
	minute := minuteOf(now.Add(-min(s.cfg.KeepMinutes, s.cfg.Keep)))
	return cutoff{minute - minute%60, dayOf(minuteOf(now.Add(-s.cfg.Keep)))}
}

// updateWithinLimits runs fn in a write transaction, after deleting what has expired or no longer
// fits. It may run fn more than once. The caller holds writeMu.
func (s *Store) updateWithinLimits(fn func(*bbolt.Tx) error) error {
	if err := s.enforceLimits(); err != nil {
		return err
	}
	if free, known := s.freeSpace(s.cfg.Path); known && free < diskspace.Reserve {
		// The free pages of the file remain usable. Deleting history would not give the disk any space.
		err := s.update(max(1, min(s.Stats().Size, s.cfg.MaxSize/16*15)), fn)
		if errors.Is(err, bolterrors.ErrMaxSizeReached) {
			return diskspace.ErrLow
		}
		return err
	}
	for {
		err := s.update(s.cfg.MaxSize/16*15, fn) // the rest is for deletions
		if !errors.Is(err, bolterrors.ErrMaxSizeReached) {
			return err
		}
		// The change is large, or the free pages are not adjacent.
		if deleted, deleteErr := s.deleteOldest(); !deleted || deleteErr != nil {
			return cmp.Or(deleteErr, err)
		}
	}
}

// enforceLimits applies the retention and MaxSize. The caller holds writeMu.
func (s *Store) enforceLimits() error {
	if err := cmp.Or(s.expire(), s.makeSpace()); err != nil {
		return err
	}
	// The file is too large if the limit was lowered, or if deletions needed unusually many pages.
	// Rewriting it takes disk space, so a failure is not repeated at once.
	if s.Stats().Size > s.cfg.MaxSize && time.Since(s.shrinkFailed) > time.Hour {
		if err := s.shrink(); err != nil {
			s.shrinkFailed = time.Now()
			s.warn("cannot shrink the analytics roll-ups to their size limit", "err", err)
		}
	}
	return nil
}

// expire deletes the rows that are older than the retention.
func (s *Store) expire() error {
	c := s.retention()
	if c == s.expired {
		return nil
	}
	// Deletions are exempt from MaxSize, because they need a few free pages before they free any.
	err := s.update(0, func(tx *bbolt.Tx) error {
		origins, err := allOrigins(tx)
		if err != nil {
			return err
		}
		_, err = s.deleteBefore(tx, origins, c)
		return err
	})
	if err == nil {
		s.expired = c
	}
	return err
}

// makeSpace deletes the oldest rows until a quarter of MaxSize is free. bbolt needs that space,
// because it writes changed pages before it frees the old ones.
func (s *Store) makeSpace() error {
	for {
		var used int64
		if err := s.file.db.View(func(tx *bbolt.Tx) error { used = s.file.usedSize(tx); return nil }); err != nil {
			return err
		}
		if used <= s.cfg.MaxSize/4*3 {
			return nil
		}
		if deleted, err := s.deleteOldest(); !deleted || err != nil {
			return err
		}
	}
}

// deleteOldest deletes about 1/32 of MaxSize: the oldest minutes or, if there are none, the oldest days.
func (s *Store) deleteOldest() (deleted bool, err error) {
	var c cutoff
	err = s.update(0, func(tx *bbolt.Tx) error {
		for freed := int64(0); freed < s.cfg.MaxSize/32; {
			origins, err := allOrigins(tx)
			if err != nil {
				return err
			}
			next, ok := afterOldest(origins)
			if !ok || deleted && next.daysFrom > 0 {
				break
			}
			n, err := s.deleteBefore(tx, origins, next)
			if err != nil {
				return err
			}
			c, deleted, freed = next, true, freed+max(n, 1)
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	if deleted {
		s.warn("the analytics roll-ups are at their size limit; deleted the oldest",
			"minutes_only", c.daysFrom == 0, "before", timeOf(max(c.minutesFrom, c.daysFrom)))
	}
	return deleted, nil
}

// afterOldest returns the cutoff that deletes the oldest minute or, if there is none, the oldest day.
func afterOldest(origins []*origin) (c cutoff, ok bool) {
	minute, day := int64(math.MaxInt64), int64(math.MaxInt64)
	for _, o := range origins {
		key, _ := o.rows.Cursor().Seek([]byte{byte(minuteDetails)})
		if t, first, _ := splitRowKey(key); t == minuteDetails {
			minute = min(minute, first)
		}
		if key, _ := o.days.Cursor().First(); key != nil {
			day = min(day, minuteOfKey(key))
		}
	}
	if minute != math.MaxInt64 {
		return cutoff{minutesFrom: minute + 1}, true
	}
	return cutoff{daysFrom: day + minutesPerDay}, day != math.MaxInt64
}

// deleteBefore deletes the rows before a cutoff and returns their size. It also deletes the empty
// copies that have not changed since the cutoff.
func (s *Store) deleteBefore(tx *bbolt.Tx, origins []*origin, c cutoff) (freed int64, err error) {
	for _, o := range origins {
		before := o.originState
		for t := dayTotals; t <= minuteDetails; t++ {
			if !t.isValid() {
				continue
			}
			from, length, kept := c.daysFrom, int64(minutesPerDay), &o.daysFrom
			if t == minuteDetails {
				from, length, kept = c.minutesFrom, 1, &o.minutesFrom
			}
			last, n, err := deleteRange(o.rows, []byte{byte(t)}, rowKey{t, from, ""}.encode())
			if err != nil {
				return 0, err
			}
			if _, minute, _ := splitRowKey(last); last != nil {
				freed, *kept = freed+n, max(*kept, minute+length)
			}
		}
		if _, _, err = deleteRange(o.days, dayKey(0), dayKey(c.daysFrom)); err != nil {
			return 0, err
		}
		_, file := o.names()
		isStale := file != s.file.id && o.version < timeOf(c.daysFrom).UnixMicro()
		if first, _ := o.days.Cursor().First(); first == nil && isStale {
			err = tx.Bucket([]byte(originsBucket)).DeleteBucket([]byte(o.id))
		} else if o.originState != before {
			err = o.save()
		}
		if err != nil {
			return 0, err
		}
	}
	return freed, nil
}

// deleteRange deletes the keys in [from, to), and returns the last one and the size of the entries.
func deleteRange(b *bbolt.Bucket, from, to []byte) (last []byte, size int64, err error) {
	c := b.Cursor()
	// Next skips a key after Delete, so each step seeks.
	for k, v := c.Seek(from); k != nil && bytes.Compare(k, to) < 0; k, v = c.Seek(last) {
		last, size = k, size+int64(len(k)+len(v))
		if err := c.Delete(); err != nil {
			return nil, 0, err
		}
	}
	return last, size, nil
}
