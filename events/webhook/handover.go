package webhook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/bbolt"
)

// maxTransferBytes is the size at which a transfer takes no further event.
const maxTransferBytes = 256 << 10

// transfer is a batch of events that one outbox passes to another, oldest first.
type transfer struct {
	Endpoint string          `json:"endpoint"`
	Events   []transferEvent `json:"events"`
}

type transferEvent struct {
	Room   string `json:"room"`
	Record record `json:"record"`
}

// HandOver stops the outbox permanently and passes its queued events and dead letters
// to send, in batches for another outbox's Adopt. A batch is deleted once send has
// succeeded. After an error, another call continues with the remaining events. Close
// must still be called.
func (o *Outbox) HandOver(ctx context.Context, send func(context.Context, json.RawMessage) error) error {
	o.stop()
	var errs []error
	for _, part := range [][]byte{bucketPending, bucketDead} {
		for _, e := range o.endpoints {
			err := o.handOverBucket(ctx, e.id, part, send)
			if errors.Is(err, context.DeadlineExceeded) {
				return err // leave the remaining time to other peers
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func (o *Outbox) handOverBucket(ctx context.Context, endpoint string, part []byte, send func(context.Context, json.RawMessage) error) error {
	for next := []byte{}; next != nil; {
		t, keys, err := o.store.nextTransfer(endpoint, part, &next)
		if err != nil || len(keys) == 0 {
			return err
		}
		data, err := json.Marshal(t)
		if err == nil {
			err = send(ctx, data)
		}
		if err != nil {
			return fmt.Errorf("webhook: hand over events: %w", err)
		}
		err = o.store.update(func(c *txn) error {
			for _, k := range keys { // each is in one of the two buckets
				_, pendingErr := c.remove(endpoint, k)
				_, deadErr := c.removeDead(endpoint, k)
				if err := errors.Join(pendingErr, deadErr); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil { // continue: on a full disk the rest most needs to be handed over
			o.log.Warn("handed-over webhook events cannot be deleted and may be delivered twice", "events", len(keys), "err", err)
		}
	}
	return nil
}

// nextTransfer reads the events of a bucket from the key *next, and advances that
// key, to nil at the end. Keys includes damaged records, which t omits.
func (s *store) nextTransfer(endpoint string, part []byte, next *[]byte) (t transfer, keys []key, err error) {
	t.Endpoint = endpoint
	err = s.view(endpoint, part, func(b *bbolt.Bucket) error {
		cursor, size := b.Cursor(), 0
		name, value := cursor.Seek(*next)
		for ; name != nil && size < maxTransferBytes; name, value = cursor.Next() {
			k, err := parseKey(name)
			if err != nil {
				return err
			}
			keys, size = append(keys, k), size+len(name)+len(value)
			if r, valid := decodeRecord(value); valid {
				r.ID = s.messageID(k.seq, r)
				t.Events = append(t.Events, transferEvent{k.room, *r})
			}
		}
		*next = bytes.Clone(name)
		return nil
	})
	return t, keys, err
}

// Adopt durably stores a batch from another outbox's HandOver. Events keep their
// webhook-id and age. It stores nothing if the endpoint is not configured here,
// the outbox has stopped, or the batch would exceed a limit.
func (o *Outbox) Adopt(batch json.RawMessage) error {
	var t transfer
	if err := json.Unmarshal(batch, &t); err != nil {
		return fmt.Errorf("webhook: read handed-over events: %w", err)
	}
	e := o.endpoint(t.Endpoint)
	if e == nil {
		return fmt.Errorf("webhook: endpoint %q is not configured", t.Endpoint)
	}
	o.store.writeMu.Lock()
	defer o.store.writeMu.Unlock()
	if o.isStopped() {
		return errors.New("webhook: the outbox has stopped")
	}
	var queued []key
	err := o.store.updateLocked(func(c *txn) error {
		for _, event := range t.Events {
			seq, err := c.nextSeq()
			if err != nil {
				return err
			}
			k, put := key{seq, event.Room}, c.putDead
			if event.Record.Died == 0 {
				queued, put = append(queued, k), c.put
			}
			if err := put(e.id, k, &event.Record); err != nil {
				return err
			}
		}
		if n := c.usages[e.id]; n.pendingExceeds(&o.cfg) || n.deadExceeds(&o.cfg) {
			return fmt.Errorf("no space for %d more events", len(t.Events))
		}
		return nil
	})
	if err == nil {
		e.add(queued, time.Now())
	}
	return err
}
