package rollup

import (
	"encoding/binary"
	"strings"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/boltfile"
)

// The file has these buckets and keys in format 1:
//
//	meta
//	  format     "1"
//	  id         a random name of the file
//	origins
//	  NODE/ID    the events of one node that one file counted
//	    state    see originState
//	    journal  sequence number → recent cells that are not yet in rows: (minute, labels, sums)...
//	    days     day → the highest version of its rows
//	    rows     table, minute or day, room → version, (labels, sums)...
//
// A minute is the number of minutes since the Unix epoch, and a day is its first minute. Keys are
// big-endian. Values consist of varints and length-prefixed fields, and end with a checksum.
const (
	format = 1

	metaBucket    = "meta"
	formatKey     = "format"
	idKey         = "id"
	originsBucket = "origins"
	stateKey      = "state"
	journalBucket = "journal"
	daysBucket    = "days"
	rowsBucket    = "rows"
)

// A table is the first byte of a row's key.
type table byte

const (
	// dayTotals has one cell per day, without labels.
	dayTotals table = '0'
	// dayByLabel+i has one row per day, with a cell for each value of label i.
	dayByLabel table = '1'
	// dayDetails and minuteDetails have a row per room, with a cell for each combination of the other labels.
	dayDetails    table = 'd'
	minuteDetails table = 'm'
)

const rowPrefixSize = 5

func (t table) isValid() bool {
	return t >= dayTotals && t < dayByLabel+labelCount || t == dayDetails || t == minuteDetails
}

type rowKey struct {
	table  table
	minute int64
	room   string
}

func (k rowKey) encode() []byte {
	b := append(make([]byte, 0, rowPrefixSize+len(k.room)), byte(k.table))
	return append(binary.BigEndian.AppendUint32(b, uint32(k.minute)), k.room...)
}

// splitRowKey returns the parts of an encoded key, or the table 0 if it is too short.
func splitRowKey(key []byte) (t table, minute int64, room []byte) {
	if len(key) < rowPrefixSize {
		return 0, 0, nil
	}
	return table(key[0]), minuteOfKey(key[1:]), key[rowPrefixSize:]
}

func dayKey(day int64) []byte { return binary.BigEndian.AppendUint32(nil, uint32(day)) }

func minuteOfKey(key []byte) int64 { return int64(binary.BigEndian.Uint32(key)) }

func dayOf(minute int64) int64 { return minute - minute%minutesPerDay }

func minuteOf(t time.Time) int64 { return min(max(t.Unix()/60, 0), maxMinute) }

func timeOf(minute int64) time.Time { return time.Unix(minute*60, 0).UTC() }

type originState struct {
	version     int64 // of the last change
	rowsVersion int64 // of the last change to rows; lower than version while the journal has records
	minutesFrom int64 // earlier minutes have been deleted
	daysFrom    int64 // earlier days have been deleted
}

// An origin is the bucket of an Origin during a transaction.
type origin struct {
	originState
	id                          string
	bucket, journal, days, rows *bbolt.Bucket
}

// openOrigin returns nil if the origin does not exist.
func openOrigin(tx *bbolt.Tx, id string) (*origin, error) {
	b := tx.Bucket([]byte(originsBucket)).Bucket([]byte(id))
	if b == nil {
		return nil, nil
	}
	d := verified(b.Get([]byte(stateKey)))
	o := &origin{
		originState: originState{d.int(), d.int(), d.int(), d.int()}, id: id, bucket: b,
		journal: b.Bucket([]byte(journalBucket)), days: b.Bucket([]byte(daysBucket)), rows: b.Bucket([]byte(rowsBucket)),
	}
	if d.err != nil || o.journal == nil || o.days == nil || o.rows == nil {
		return nil, boltfile.ErrDamaged
	}
	return o, nil
}

func createOrigin(tx *bbolt.Tx, id string) (*origin, error) {
	if o, err := openOrigin(tx, id); o != nil || err != nil {
		return o, err
	}
	b, err := tx.Bucket([]byte(originsBucket)).CreateBucket([]byte(id))
	if err != nil {
		return nil, err
	}
	for _, name := range []string{journalBucket, daysBucket, rowsBucket} {
		if _, err := b.CreateBucket([]byte(name)); err != nil {
			return nil, err
		}
	}
	if err := (&origin{bucket: b}).save(); err != nil {
		return nil, err
	}
	return openOrigin(tx, id)
}

func allOrigins(tx *bbolt.Tx) (origins []*origin, err error) {
	err = tx.Bucket([]byte(originsBucket)).ForEachBucket(func(id []byte) error {
		o, err := openOrigin(tx, string(id))
		origins = append(origins, o)
		return err
	})
	return origins, err
}

func (o *origin) save() error {
	var b []byte
	for _, v := range []int64{o.version, o.rowsVersion, o.minutesFrom, o.daysFrom} {
		b = appendInt(b, v)
	}
	return o.bucket.Put([]byte(stateKey), appendChecksum(b))
}

// names returns the name of the node and the ID of the file that counted the events.
func (o *origin) names() (node, file string) {
	i := strings.LastIndexByte(o.id, '/')
	return o.id[:max(i, 0)], o.id[i+1:]
}

// versionOf returns the version at the start of a row or of an entry in days, or 0 if that is damaged.
func versionOf(value []byte) int64 {
	d := verified(value)
	return d.int()
}

// markDay records that a row of the minute's day has the given version.
func (o *origin) markDay(minute, version int64) error {
	key := dayKey(dayOf(minute))
	if versionOf(o.days.Get(key)) >= version {
		return nil
	}
	return o.days.Put(key, appendChecksum(appendInt(nil, version)))
}

// readJournal calls visit for each cell in the journal, and returns the number of damaged records.
func (o *origin) readJournal(visit func(minute int64, labels, sums []byte)) (damaged int) {
	c := o.journal.Cursor()
	for k, v := c.First(); k != nil; k, v = c.Next() {
		d := verified(v)
		for d.more() {
			if minute, labels, sums := d.int(), d.bytes(), d.bytes(); d.err == nil {
				visit(minute, labels, sums)
			}
		}
		if d.err != nil {
			damaged++
		}
	}
	return damaged
}
