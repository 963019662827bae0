package webhook

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/diskqueue"
)

// The file has a bucket meta, whose sequence is the number of the last event, and a
// bucket for each endpoint that contains the buckets pending and dead. Their keys are
// the event's eight-byte number followed by its room, so that rooms can be found
// without reading values.
var (
	bucketMeta    = []byte(diskqueue.MetaBucket)
	bucketPending = []byte("pending")
	bucketDead    = []byte("dead")
)

// ErrInUse means that another process has the outbox file open.
var ErrInUse = errors.New("webhook: the outbox is in use by another process")

// record is an event on disk.
type record struct {
	Origin   string          `json:"by,omitempty"` // of the event; chargeOf expects it first
	ID       string          `json:"id,omitempty"` // webhook-id of an event from another outbox
	Since    int64           `json:"since"`        // when it was queued or replayed, in Unix milliseconds
	Replayed bool            `json:"again,omitempty"`
	Body     json.RawMessage `json:"body"`             // the request body, before it is escaped for HTML
	Died     int64           `json:"died,omitempty"`   // when it became a dead letter, in Unix milliseconds
	Tries    int             `json:"tries,omitempty"`  // of dead letters
	Reason   string          `json:"reason,omitempty"` // of dead letters
	Failure  string          `json:"failure,omitempty"`
}

// decodeRecord decodes a stored record. A corrupt one yields an empty record and false.
// Its event is lost, but it must not prevent the node from starting or later events
// from being sent.
func decodeRecord(value []byte) (r *record, valid bool) {
	r = &record{}
	if err := json.Unmarshal(value, r); err != nil || len(r.Body) == 0 {
		return &record{}, false
	}
	return r, true
}

// key identifies an event within a bucket.
type key struct {
	seq  uint64
	room string
}

func (k key) bytes() []byte { return append(binary.BigEndian.AppendUint64(nil, k.seq), k.room...) }

func parseKey(b []byte) (key, error) {
	if len(b) < 8 {
		return key{}, fmt.Errorf("webhook: key of %d bytes is too short", len(b))
	}
	return key{binary.BigEndian.Uint64(b), string(b[8:])}, nil
}

// usage counts an endpoint's records on disk.
type usage struct {
	pending, dead           int
	pendingBytes, deadBytes int64
	deadLettered, dropped   uint64 // since Open: events that became dead letters, and records that were discarded
}

// store is the outbox file.
type store struct {
	db *diskqueue.File // its ID is part of each webhook-id

	writeMu  sync.Mutex          // serializes transactions together with the updates to memory that follow them
	backlogs map[string]*backlog // by endpoint; guarded by writeMu

	mu     sync.Mutex       // guards usages
	usages map[string]usage // by endpoint
}

// openStore opens the file. If it is corrupt, openStore renames it and starts a new
// one.
func openStore(path string, log *slog.Logger) (*store, error) {
	s := &store{}
	var err error
	s.db, err = diskqueue.OpenFile(path, s.count, func(backup string, err error) {
		log.Error("the webhook outbox is damaged and was set aside; its events will not be sent", "file", backup, "err", err)
	})
	if errors.Is(err, diskqueue.ErrInUse) {
		return nil, ErrInUse
	}
	if err != nil {
		return nil, fmt.Errorf("webhook: %w", err)
	}
	return s, nil
}

// count validates the file and counts its records.
func (s *store) count(tx *bbolt.Tx) error {
	s.usages, s.backlogs = map[string]usage{}, map[string]*backlog{}
	return tx.ForEach(func(endpoint []byte, b *bbolt.Bucket) error {
		if bytes.Equal(endpoint, bucketMeta) {
			return nil
		}
		records := &backlog{}
		s.backlogs[string(endpoint)] = records
		for _, part := range [][]byte{bucketPending, bucketDead} {
			inner := b.Bucket(part)
			if inner == nil {
				return fmt.Errorf("webhook: the outbox has no %s of %s", part, endpoint)
			}
			err := inner.ForEach(func(name, value []byte) error {
				k, err := parseKey(name)
				if err == nil {
					records.ledger(part).Add(chargeOf(k, value))
				}
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// update runs op in a durable transaction and then updates the counts.
func (s *store) update(op func(*txn) error) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	return s.updateLocked(op)
}

func (s *store) updateLocked(op func(*txn) error) error {
	c := s.newTxn()
	return s.settle(c, s.db.Update(func(tx *bbolt.Tx) error {
		c.tx = tx
		return op(c)
	}))
}

// appendLocked is like updateLocked for an op that adds records and then calls trimToDisk.
func (s *store) appendLocked(op func(*txn) error) error {
	c := s.newTxn()
	return s.settle(c, s.db.Append(c.storedBytes(), func(tx *bbolt.Tx, limit int64) error {
		c.tx, c.diskLimit = tx, limit
		return op(c)
	}))
}

func (s *store) newTxn() *txn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &txn{usages: maps.Clone(s.usages), backlogs: s.backlogs, diskLimit: math.MaxInt64}
}

// settle updates the counts after a transaction that ended with err.
func (s *store) settle(c *txn, err error) error {
	if err != nil {
		c.journal.Rollback()
		return fmt.Errorf("webhook: write the outbox: %w", err)
	}
	for id, b := range s.backlogs {
		t := c.usages[id]
		t.pending, t.pendingBytes, t.dead, t.deadBytes = b.pending.Len(), b.pending.Bytes(), b.dead.Len(), b.dead.Bytes()
		c.usages[id] = t
	}
	s.mu.Lock()
	s.usages = c.usages
	s.mu.Unlock()
	return nil
}

func (s *store) usage(endpoint string) usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.usages[endpoint]
}

// seek returns the record with a sequence number, which must exist.
func seek(b *bbolt.Bucket, seq uint64) (k key, value []byte, err error) {
	name, value := b.Cursor().Seek(key{seq: seq}.bytes())
	if k, err = parseKey(name); err != nil || k.seq != seq {
		return key{}, nil, fmt.Errorf("missing record %d", seq)
	}
	return k, value, nil
}

// get returns a pending event, or nil if it no longer exists or is corrupt.
func (s *store) get(endpoint string, k key) (*record, error) {
	var r *record
	err := s.view(endpoint, bucketPending, func(b *bbolt.Bucket) error {
		value := b.Get(k.bytes())
		if value == nil {
			return nil
		}
		if found, valid := decodeRecord(value); valid {
			r = found
		}
		return nil
	})
	return r, err
}

// pending calls each with the key of every pending event, oldest first.
func (s *store) pending(endpoint string, each func(key)) error {
	return s.view(endpoint, bucketPending, func(b *bbolt.Bucket) error {
		return b.ForEach(func(name, _ []byte) error {
			k, err := parseKey(name)
			if err == nil {
				each(k)
			}
			return err
		})
	})
}

// oldest returns when the oldest pending event was queued, or the zero time if there is
// none.
func (s *store) oldest(endpoint string) (time.Time, error) {
	var at time.Time
	err := s.view(endpoint, bucketPending, func(b *bbolt.Bucket) error {
		name, value := b.Cursor().First()
		if name == nil {
			return nil
		}
		if r, valid := decodeRecord(value); valid {
			at = time.UnixMilli(r.Since)
		}
		return nil
	})
	return at, err
}

func (s *store) view(endpoint string, part []byte, op func(*bbolt.Bucket) error) error {
	err := s.db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket([]byte(endpoint))
		if b == nil {
			return nil
		}
		return op(b.Bucket(part))
	})
	if err != nil {
		return fmt.Errorf("webhook: read the outbox: %w", err)
	}
	return nil
}

// messageID returns the webhook-id of an event, which stays the same across attempts,
// restarts and replays. A recording event may be published again after a crash, even by
// another node, so its ID is derived from its content.
func (s *store) messageID(seq uint64, r *record) string {
	if r.ID != "" {
		return r.ID
	}
	var e struct {
		Type events.Type
		Data struct {
			Recording string
			Attempt   int // of a composite
		}
	}
	if json.Unmarshal(r.Body, &e) == nil && (e.Type.Lasts() || e.Type == events.RecordingAvailable) && e.Data.Recording != "" {
		id := "evt_" + e.Data.Recording + "_" + strings.TrimPrefix(string(e.Type), "recording.")
		if e.Data.Attempt > 0 {
			id += "_" + strconv.Itoa(e.Data.Attempt)
		}
		return id
	}
	return "evt_" + s.db.ID() + "_" + strconv.FormatUint(seq, 10)
}
