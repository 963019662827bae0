package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/internal/base/diskqueue"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// maxTransferBytes is the size at which a transfer takes no further event.
const maxTransferBytes = 256 << 10

// transfer is a batch of events that one outbox passes to another, each room's oldest first.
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
	for _, seqs := range o.store.planTransfers(endpoint, part) {
		t, keys, err := o.store.readTransfer(endpoint, part, seqs)
		if err != nil {
			return err
		}
		data, err := jsonbody.Marshal(t)
		if err == nil {
			err = send(ctx, data)
		}
		if err != nil {
			return fmt.Errorf("webhook: hand over events: %w", err)
		}
		err = o.store.update(func(c *txn) error {
			for _, k := range keys { // each is in one of the two buckets
				_, pendingErr := c.remove(endpoint, k)
				_, _, deadErr := c.take(endpoint, bucketDead, k)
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

// planTransfers divides the records of a bucket into batches of sequence numbers. Small
// accounts come first and do not share a batch with a large one, so that a peer which refuses
// a flood has already taken the other rooms' events.
func (s *store) planTransfers(endpoint string, part []byte) (batches [][]uint64) {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	var size int64 // of the last batch
	for _, charges := range s.backlogs[endpoint].ledger(part).Accounts() {
		if size+sizeOf(charges) > maxTransferBytes {
			size = maxTransferBytes
		}
		for _, c := range charges {
			if len(batches) == 0 || size >= maxTransferBytes {
				batches, size = append(batches, nil), 0
			}
			batches[len(batches)-1] = append(batches[len(batches)-1], c.Seq)
			size += c.Size
		}
	}
	return batches
}

func sizeOf(charges []diskqueue.Charge) (sum int64) {
	for _, c := range charges {
		sum += c.Size
	}
	return sum
}

// readTransfer reads a batch. Keys includes damaged records, which t omits.
func (s *store) readTransfer(endpoint string, part []byte, seqs []uint64) (t transfer, keys []key, err error) {
	t.Endpoint = endpoint
	err = s.view(endpoint, part, func(b *bbolt.Bucket) error {
		for _, seq := range seqs {
			k, value, err := seek(b, seq)
			if err != nil {
				return err
			}
			keys = append(keys, k)
			if r, valid := decodeRecord(value); valid {
				r.ID = s.messageID(k.seq, r)
				t.Events = append(t.Events, transferEvent{k.room, *r})
			}
		}
		return nil
	})
	return t, keys, err
}

// Adopt durably stores a batch from another outbox's HandOver. Events keep their
// webhook-id and age. At a limit they displace the events of a room that has more. It stores
// nothing if the endpoint is not configured here, the outbox has stopped, or a room of the
// batch would have to give way itself.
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
	var done *txn
	now := time.Now()
	err := o.store.appendLocked(func(c *txn) error {
		done, c.protected = c, map[string]bool{}
		for _, event := range t.Events {
			seq, err := c.nextSeq()
			if err != nil {
				return err
			}
			k, part := key{seq, event.Room}, bucketDead
			if event.Record.Died == 0 {
				queued, part = append(queued, k), bucketPending
			}
			if err := c.put(e.id, part, k, &event.Record); err != nil {
				return err
			}
			c.protected[accountOfBody(event.Room, event.Record.Body)] = true
		}
		if err := c.trim(e.id, &o.cfg, now); err != nil {
			return err
		}
		return c.trimToDisk()
	})
	if err == nil {
		e.add(queued, now)
		o.afterCleanup(done)
	}
	return err
}
