package webhook

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/diskqueue"
)

// ErrNotFound means that a dead letter or its endpoint does not exist.
var ErrNotFound = errors.New("webhook: no such dead letter")

const maxPage = 4 << 20 // bytes of dead letters in one page

// DeadLetter is an event whose delivery was abandoned.
type DeadLetter struct {
	ID        string // of the dead letter; sorts in the order of Dead
	MessageID string // the webhook-id
	Endpoint  string // id
	Room      string
	Event     json.RawMessage
	Died      time.Time
	Reason    string // refused, expired or overflow
	Failure   string // of the last attempt, if Reason is refused
	Tries     int    // number of attempts, if Reason is refused
}

func letterID(endpoint string, seq uint64) string { return fmt.Sprintf("%s-%016x", endpoint, seq) }

func parseLetter(id string) (endpoint string, seq uint64, err error) {
	endpoint, text, ok := strings.Cut(id, "-")
	if ok && len(text) == 16 {
		if seq, err = strconv.ParseUint(text, 16, 64); err == nil && letterID(endpoint, seq) == id {
			return endpoint, seq, nil
		}
	}
	return "", 0, ErrNotFound
}

// Dead returns up to limit dead letters, and at most a few megabytes, whose IDs follow
// after. more reports whether others follow.
func (o *Outbox) Dead(after string, limit int) (deadLetters []DeadLetter, more bool, err error) {
	size := 0
	err = o.store.db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			endpoint := string(name)
			inner := b.Bucket(bucketDead)
			if inner == nil || more { // meta has none
				return nil
			}
			c := inner.Cursor()
			for k, v := c.Seek(firstAfter(endpoint, after)); k != nil; k, v = c.Next() {
				more = len(deadLetters) == limit || size > maxPage
				if more {
					return nil
				}
				size += len(v)
				letter, valid, err := o.letter(endpoint, k, v)
				if err != nil {
					return err
				}
				if valid && letter.ID > after {
					deadLetters = append(deadLetters, letter)
				}
			}
			return nil
		})
	})
	if err != nil {
		return nil, false, fmt.Errorf("webhook: list dead letters: %w", err)
	}
	return deadLetters, more, nil
}

// firstAfter returns the key at which to start listing an endpoint's dead letters.
func firstAfter(endpoint, after string) []byte {
	if of, seq, err := parseLetter(after); err == nil && of == endpoint {
		return binary.BigEndian.AppendUint64(nil, seq)
	}
	return nil
}

func (o *Outbox) letter(endpoint string, k, v []byte) (letter DeadLetter, valid bool, err error) {
	at, err := parseKey(k)
	if err != nil {
		return DeadLetter{}, false, err
	}
	r, valid := decodeRecord(v)
	return DeadLetter{
		ID: letterID(endpoint, at.seq), MessageID: o.store.messageID(at.seq, r), Endpoint: endpoint, Room: at.room,
		Event: r.Body, Died: time.UnixMilli(r.Died), Reason: r.Reason, Failure: r.Failure, Tries: r.Tries,
	}, valid, nil
}

// Replay makes a dead letter pending again, with its age reset. It is sent with its
// original ID, before any later pending events of its room.
func (o *Outbox) Replay(id string) error {
	endpoint, seq, err := parseLetter(id)
	e := o.endpoint(endpoint)
	if err != nil || e == nil {
		return ErrNotFound
	}
	keys, err := o.replay(e, seq, seq, 1)
	if err == nil && len(keys) == 0 {
		err = ErrNotFound
	}
	return err
}

// ReplayAll replays every dead letter of the configured endpoints and returns their
// number.
func (o *Outbox) ReplayAll() (int, error) {
	n := 0
	for _, e := range o.endpoints {
		for from := uint64(0); ; {
			// Use several transactions, so that new events can be written in between.
			keys, err := o.replay(e, from, math.MaxUint64, diskqueue.MaxBatch)
			if err != nil {
				return n, err
			}
			if len(keys) == 0 {
				break
			}
			n += len(keys)
			from = keys[len(keys)-1].seq + 1
		}
	}
	return n, nil
}

func (o *Outbox) endpoint(id string) *endpoint {
	for _, e := range o.endpoints {
		if e.id == id {
			return e
		}
	}
	return nil
}

// replay makes up to limit dead letters with sequence numbers in [from, to] pending
// again.
func (o *Outbox) replay(e *endpoint, from, to uint64, limit int) (keys []key, err error) {
	now := time.Now()
	o.store.writeMu.Lock()
	defer o.store.writeMu.Unlock()
	err = o.store.updateLocked(func(c *txn) error {
		b, err := c.bucket(e.id, bucketDead)
		if err != nil {
			return err
		}
		cursor := b.Cursor()
		for name, _ := cursor.Seek(binary.BigEndian.AppendUint64(nil, from)); name != nil && len(keys) < limit; name, _ = cursor.Next() {
			k, err := parseKey(name)
			if err != nil {
				return err
			}
			if k.seq > to {
				break
			}
			keys = append(keys, k)
		}
		for _, k := range keys {
			r, _, err := c.take(e.id, bucketDead, k)
			if err == nil {
				err = c.put(e.id, bucketPending, k, &record{Origin: r.Origin, ID: r.ID, Since: now.UnixMilli(), Replayed: true, Body: r.Body})
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	e.add(keys, now)
	return keys, nil
}
