package diskqueue

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
)

// The keys of recordsBucket are eight-byte numbers, up to the bucket's sequence. A value is
// an eight-byte time in Unix milliseconds and the data. While the file is open, the sequence
// of MetaBucket is the number of records.
const (
	recordsBucket = "records"
	numberSize    = 8
)

const (
	queueMemory    = 16 << 20
	recordOverhead = 64 // approximate bytes that a record in memory uses besides its data
	queueGather    = 100 * time.Millisecond
	queueRecover   = time.Second
)

// QueueConfig configures a Queue.
type QueueConfig struct {
	Path     string
	MaxBytes int64 // of the records on disk
	Log      *slog.Logger

	SharedSpace diskspace.Shared // may be nil
}

// Record is an element of a Queue.
type Record struct {
	Seq  uint64    // starts at 1 and is never reused in a file
	Time time.Time // of Put
	Data []byte
}

// QueueStats describes the backlog of a Queue, and its losses since it was opened.
type QueueStats struct {
	Records      int       // on disk and not acknowledged
	Bytes        int64     // on disk, including acknowledged records until the next commit
	Limit        int64     // of Bytes: MaxBytes, or less while the disk is almost full
	Oldest       time.Time // of the first of Records; zero if there is none
	Dropped      uint64
	FailedWrites uint64
}

// Queue is a bounded first-in, first-out queue on disk for one reader. When it is full, or
// would use diskspace.Reserve, it drops the oldest records of the room that has the most bytes
// in it. A crash loses the calls of Put and Ack of about the last 100 ms.
type Queue struct {
	cfg    QueueConfig
	file   *File
	writer *Writer[Record]
	ready  chan struct{}

	// Only commit uses these fields.
	ledger  Ledger // of the records on disk
	deleted uint64 // no record up to this Seq is on disk

	mu    sync.Mutex // guards the fields below
	acked uint64
	stats QueueStats // Records, Bytes and Limit as of the last commit
}

// OpenQueue opens or creates a queue. The caller must call Close.
func OpenQueue(cfg QueueConfig) (*Queue, error) {
	q := &Queue{cfg: cfg, ready: make(chan struct{}, 1)}
	var err error
	q.file, err = OpenFile(cfg.Path, q.load, func(backup string, err error) {
		cfg.Log.Error("an outbox is damaged and was set aside; its events will not be sent", "file", backup, "err", err)
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cfg.Path, err)
	}
	q.file.SharedSpace = cfg.SharedSpace
	q.stats = QueueStats{Records: q.ledger.Len(), Bytes: q.ledger.Bytes(), Limit: cfg.MaxBytes}
	q.writer = NewWriter(WriterConfig[Record]{
		MaxBytes: queueMemory, Gather: queueGather, Recover: queueRecover, Commit: q.commit,
		OnLoss: func(reason string, total uint64) {
			cfg.Log.Error("events for an export are lost", "why", reason, "lost", total)
		},
		OnFailure: func(err error) {
			cfg.Log.Error("an outbox cannot be written; events are queued in memory", "file", cfg.Path, "err", err)
		},
	})
	q.writer.Start()
	return q, nil
}

// load validates and measures the records.
func (q *Queue) load(tx *bbolt.Tx) error {
	b, err := tx.CreateBucketIfNotExists([]byte(recordsBucket))
	if err != nil {
		return err
	}
	q.ledger = Ledger{}
	err = b.ForEach(func(key, value []byte) error {
		if len(key) != numberSize || len(value) < numberSize || binary.BigEndian.Uint64(key) > b.Sequence() {
			return errInvalidRecord
		}
		q.ledger.Add(chargeOf(key, value))
		return nil
	})
	if err != nil {
		return err
	}
	return tx.Bucket([]byte(MetaBucket)).SetSequence(uint64(q.ledger.Len()))
}

var errInvalidRecord = errors.New("the outbox has an invalid record")

func encodeNumber(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func chargeOf(key, value []byte) Charge {
	return Charge{Account: roomOf(value[numberSize:]), Seq: binary.BigEndian.Uint64(key), Size: int64(len(key) + len(value))}
}

// roomOf returns the first member "room" of compact JSON, or "". The pattern cannot occur
// within a string, and room names need no escapes. Decoding all records would delay the start.
func roomOf(data []byte) string {
	_, rest, _ := bytes.Cut(data, []byte(`"room":"`))
	room, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(room)
}

func timeOf(value []byte) time.Time { return time.UnixMilli(int64(binary.BigEndian.Uint64(value))) }

// ID returns the random ID of the queue's file.
func (q *Queue) ID() string { return q.file.ID() }

// Put appends a record without blocking. If data begins with compact JSON that has a member
// "room", the record is charged to that room. The caller must not modify data afterwards.
func (q *Queue) Put(data []byte) {
	q.writer.Put(Record{Time: time.Now(), Data: data}, Charge{Account: roomOf(data), Size: int64(len(data) + recordOverhead)})
}

// Ready returns a channel that receives a value after records have become readable.
func (q *Queue) Ready() <-chan struct{} { return q.ready }

// Read returns the oldest records on disk that are not acknowledged and whose Seq is
// above after. It stops at the record with which their data reaches maxBytes.
func (q *Queue) Read(after uint64, maxBytes int) ([]Record, error) {
	q.mu.Lock()
	after = max(after, q.acked)
	q.mu.Unlock()
	var records []Record
	err := q.file.View(func(tx *bbolt.Tx) error {
		cursor := tx.Bucket([]byte(recordsBucket)).Cursor()
		for key, value := cursor.Seek(encodeNumber(after + 1)); key != nil; key, value = cursor.Next() {
			r := Record{
				Seq:  binary.BigEndian.Uint64(key),
				Time: timeOf(value),
				Data: bytes.Clone(value[numberSize:]),
			}
			records = append(records, r)
			maxBytes -= len(r.Data)
			if maxBytes <= 0 {
				break
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the outbox: %w", err)
	}
	return records, nil
}

// Ack acknowledges all records up to seq, which comes from Read. The next commit deletes
// them, so a reader can continue while the disk is full.
func (q *Queue) Ack(seq uint64) {
	q.mu.Lock()
	q.acked = max(q.acked, seq)
	q.mu.Unlock()
	q.writer.Wake()
}

// Sync waits until all earlier calls of Put and Ack have taken effect on disk.
func (q *Queue) Sync(ctx context.Context) error { return q.writer.Sync(ctx) }

// Stats returns the current backlog and counters.
func (q *Queue) Stats() QueueStats {
	q.mu.Lock()
	s, acked := q.stats, q.acked
	q.mu.Unlock()
	s.Dropped, s.FailedWrites = q.writer.Lost(), q.writer.Failures()
	_ = q.file.View(func(tx *bbolt.Tx) error { // the reader reports errors
		s.Records = int(tx.Bucket([]byte(MetaBucket)).Sequence())
		cursor := tx.Bucket([]byte(recordsBucket)).Cursor()
		key, value := cursor.First()
		for ; key != nil && binary.BigEndian.Uint64(key) <= acked; key, value = cursor.Next() {
			s.Records--
		}
		if key != nil {
			s.Oldest = timeOf(value)
		}
		return nil
	})
	return s
}

// Close writes the records in memory and closes the file.
func (q *Queue) Close() error {
	q.writer.Close()
	return q.file.Close()
}

// commit appends a batch, and deletes the records that are acknowledged or exceed the
// limit.
func (q *Queue) commit(batch []Record) error {
	q.mu.Lock()
	acked, limit := q.acked, q.stats.Limit
	q.mu.Unlock()
	if len(batch) == 0 && acked <= q.deleted {
		return nil
	}
	var journal Journal
	var dropped uint64
	var err error
	if len(batch) == 0 {
		err = q.file.Update(func(tx *bbolt.Tx) error { return q.deleteAcked(tx, &journal, acked) })
	} else {
		err = q.file.Append(q.ledger.Bytes(), func(tx *bbolt.Tx, diskLimit int64) (err error) {
			limit = min(q.cfg.MaxBytes, diskLimit)
			if err = q.deleteAcked(tx, &journal, acked); err == nil {
				dropped, err = q.append(tx, &journal, batch, limit)
			}
			return err
		})
	}
	if err != nil {
		journal.Rollback()
		return err
	}
	q.deleted = acked
	q.mu.Lock()
	q.stats = QueueStats{Records: q.ledger.Len(), Bytes: q.ledger.Bytes(), Limit: limit}
	q.mu.Unlock()
	if limit < q.cfg.MaxBytes {
		q.writer.Lose(dropped, "the disk is almost full")
	} else {
		q.writer.Lose(dropped, "the outbox is full")
	}
	if len(batch) > 0 {
		signal(q.ready)
	}
	if err := q.file.Shrink(); err != nil {
		q.cfg.Log.Warn("an outbox keeps its unused space", "file", q.cfg.Path, "err", err)
	}
	return nil
}

// deleteAcked deletes the records up to acked.
func (q *Queue) deleteAcked(tx *bbolt.Tx, journal *Journal, acked uint64) error {
	b := tx.Bucket([]byte(recordsBucket))
	var done []Charge // collected first, because a bucket must not change under its cursor
	cursor := b.Cursor()
	for key, value := cursor.First(); key != nil && binary.BigEndian.Uint64(key) <= acked; key, value = cursor.Next() {
		done = append(done, chargeOf(key, value))
	}
	for _, c := range done {
		journal.Remove(&q.ledger, c)
		if err := b.Delete(encodeNumber(c.Seq)); err != nil {
			return err
		}
	}
	return tx.Bucket([]byte(MetaBucket)).SetSequence(uint64(q.ledger.Len()))
}

// append adds a batch, and then drops records until at most limit bytes are left.
func (q *Queue) append(tx *bbolt.Tx, journal *Journal, batch []Record, limit int64) (dropped uint64, err error) {
	b := tx.Bucket([]byte(recordsBucket))
	b.FillPercent = 1 // keys only grow
	for _, r := range batch {
		seq, err := b.NextSequence()
		if err != nil {
			return 0, err
		}
		key, value := encodeNumber(seq), append(encodeNumber(uint64(r.Time.UnixMilli())), r.Data...)
		journal.Add(&q.ledger, chargeOf(key, value))
		if err := b.Put(key, value); err != nil {
			return 0, err
		}
	}
	for ; q.ledger.Len() > 0 && q.ledger.Bytes() > limit; dropped++ {
		oldest, _, _ := q.ledger.Largest(ByBytes)
		journal.Remove(&q.ledger, oldest)
		if err := b.Delete(encodeNumber(oldest.Seq)); err != nil {
			return 0, err
		}
	}
	return dropped, tx.Bucket([]byte(MetaBucket)).SetSequence(uint64(q.ledger.Len()))
}
