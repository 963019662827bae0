package rollup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
)

// pageSize is the size at which Export ends a page.
const pageSize = 512 << 10

// An Origin is the roll-ups of one node in one file. A node that loses its file starts a new one.
// Stores can hold copies of an origin, and a cluster must count each origin from one store only.
type Origin struct {
	ID   string `json:"id"`
	Node string `json:"node"`
	// Version grows with each change. That of a copy is 0 until its first export is complete.
	Version uint64 `json:"version"`
	Local   bool   `json:"local"` // false for a copy
}

// Origins returns the origins that the store holds, ordered by ID.
func (s *Store) Origins() ([]Origin, error) {
	var described []Origin
	err := s.view(func(tx *bbolt.Tx) error {
		origins, err := allOrigins(tx)
		if err != nil {
			return err
		}
		for _, o := range origins {
			described = append(described, s.describe(o))
		}
		return nil
	})
	return described, err
}

func (s *Store) describe(o *origin) Origin {
	node, file := o.names()
	return Origin{ID: o.id, Node: node, Version: uint64(o.version), Local: file == s.file.id}
}

// Export returns a page of the rows of an origin that changed after the version since, for Import.
// The cursor is nil for the first page and then the previous result's next, which is nil after the
// last page. Days come before minutes. It leaves out the events since the last Checkpoint.
func (s *Store) Export(id string, since uint64, cursor []byte) (page, next []byte, err error) {
	err = s.view(func(tx *bbolt.Tx) error {
		o, err := openOrigin(tx, id)
		if o == nil {
			return cmp.Or(err, errors.New("no such origin"))
		}
		// The copy gets the version of the first page, so rows that change meanwhile are in the next export.
		version, start := o.rowsVersion, []byte{byte(dayTotals)}
		if len(cursor) > 0 {
			d := decoder{data: cursor}
			version, start = d.int(), d.bytes()
			if d.err != nil {
				return d.err
			}
		}
		rows, rest := o.changedRows(int64(since), start)
		if rest != nil {
			next = appendField(appendInt(nil, version), rest)
			version = 0
		}
		page = appendField(appendInt(nil, format), id)
		page = appendInt(appendInt(appendInt(page, int64(since)), version), o.minutesFrom)
		page = appendChecksum(append(page, rows...))
		return nil
	})
	if err != nil {
		return nil, nil, fmt.Errorf("export the roll-ups of %s: %w", id, err)
	}
	return page, next, nil
}

// Checkpoint adds all events that have been put to the rows, which Export reads.
func (s *Store) Checkpoint() error {
	if err := s.Flush(); err != nil {
		return err
	}
	hasRecords := false
	err := s.view(func(tx *bbolt.Tx) error {
		origins, err := allOrigins(tx)
		hasRecords = err == nil && slices.ContainsFunc(origins, func(o *origin) bool { return o.version != o.rowsVersion })
		return err
	})
	if !hasRecords {
		return err
	}
	return s.Load(slices.Values([]schema.Event{}))
}

// changedRows encodes a page of rows from the key start on, and returns the key at which to continue.
func (o *origin) changedRows(since int64, start []byte) (rows, rest []byte) {
	c := o.rows.Cursor()
	changedDay := int64(-1)
	for k, v := c.Seek(start); k != nil; {
		t, minute, _ := splitRowKey(k)
		if day := dayOf(minute); day != changedDay && t.isValid() {
			if versionOf(o.days.Get(dayKey(day))) <= since {
				k, v = c.Seek(rowKey{t, day + minutesPerDay, ""}.encode())
				continue
			}
			changedDay = day
		}
		if t.isValid() && versionOf(v) > since {
			if len(rows) > 0 && len(rows)+len(v) > pageSize {
				return rows, k
			}
			rows = appendField(appendField(rows, k), v)
		}
		k, v = c.Next()
	}
	return rows, nil
}

// Import stores a page from Export. The pages of one export must arrive in order. A row replaces
// only an older version of itself, so repeated and overlapping exports do no harm. Import ignores
// copies of the store's own origins.
func (s *Store) Import(page []byte) error {
	d := verified(page)
	if found := d.int(); d.err == nil && found != format {
		return fmt.Errorf("import roll-ups: unknown format %d", found)
	}
	id, since, version, minutesFrom := string(d.bytes()), d.int(), d.int(), d.int()
	if d.err != nil || id == "" || minutesFrom > maxMinute {
		return fmt.Errorf("import roll-ups: %w", errMalformed)
	}
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if _, file := (&origin{id: id}).names(); file == s.file.id {
		return nil
	}
	err := s.updateWithinLimits(func(tx *bbolt.Tx) error {
		o, err := createOrigin(tx, id)
		if err != nil {
			return err
		}
		if since > o.version {
			return fmt.Errorf("the changes start after version %d, but the copy has version %d", since, o.version)
		}
		if version > o.version {
			o.version, o.rowsVersion = version, version
		}
		o.minutesFrom = max(o.minutesFrom, minutesFrom)
		return cmp.Or(o.importRows(d, s.retention()), o.save())
	})
	if err != nil {
		return fmt.Errorf("import the roll-ups of %s: %w", id, err)
	}
	return nil
}

func (o *origin) importRows(d decoder, kept cutoff) error {
	o.rows.FillPercent = rowsFillPercent
	for d.more() {
		key, row := d.bytes(), d.bytes()
		t, minute, _ := splitRowKey(key)
		version := versionOf(row)
		if !t.isValid() || minute >= maxMinute || version == 0 {
			return errMalformed
		}
		if t == minuteDetails && minute < kept.minutesFrom {
			o.minutesFrom = max(o.minutesFrom, minute+1)
		}
		isKept := minute >= max(kept.daysFrom, o.daysFrom) && (t != minuteDetails || minute >= o.minutesFrom)
		if isKept && version > versionOf(o.rows.Get(key)) {
			if err := cmp.Or(o.rows.Put(key, row), o.markDay(minute, version)); err != nil {
				return err
			}
		}
	}
	return nil
}
