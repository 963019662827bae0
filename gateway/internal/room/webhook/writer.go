package webhook

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/diskqueue"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// queuedEvent is an event that waits to be written.
type queuedEvent struct {
	events.Event
	body    []byte // set by the first attempt to write it
	invalid bool   // it cannot be encoded and was counted as lost
}

func (o *Outbox) newWriter() *diskqueue.Writer[*queuedEvent] {
	return diskqueue.NewWriter(diskqueue.WriterConfig[*queuedEvent]{
		MaxBytes: o.cfg.MaxQueue, Copies: len(o.cfg.URLs), Gather: o.cfg.Gather, Recover: o.cfg.Recover, Commit: o.commit,
		OnLoss: func(reason string, total uint64) {
			o.log.Error("events for webhooks are lost", "why", reason, "lost", total)
		},
		OnFailure: func(err error) {
			o.log.Error("the webhook outbox cannot be written; events are queued in memory", "err", err)
		},
	})
}

// sweep requests a cleanup at each interval until ctx is done.
func (o *Outbox) sweep(ctx context.Context) {
	ticker := time.NewTicker(o.cfg.Sweep)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			o.requestCleanup()
		case <-ctx.Done():
			return
		}
	}
}

// requestCleanup makes the writer enforce the age and size limits now.
func (o *Outbox) requestCleanup() {
	o.needsCleanup.Store(true)
	o.writer.Flush()
}

// commit writes a batch of events and the results of finished deliveries.
func (o *Outbox) commit(batch []*queuedEvent) error {
	batch = o.encode(batch)
	o.mu.Lock()
	results := o.results
	o.mu.Unlock()
	expire := o.needsCleanup.Swap(false)
	if len(batch)+len(results) == 0 && !expire {
		return nil
	}
	if err := o.transact(batch, results, expire); err != nil {
		o.needsCleanup.CompareAndSwap(false, expire)
		return err
	}
	o.mu.Lock()
	o.results = append([]result(nil), o.results[len(results):]...)
	o.mu.Unlock()
	if err := o.store.db.Shrink(); err != nil {
		o.log.Warn("the webhook outbox keeps its unused space", "err", err)
	}
	return nil
}

// encode sets the request bodies of new events. It leaves out an event whose data is not
// valid JSON, because a retry cannot succeed.
func (o *Outbox) encode(batch []*queuedEvent) []*queuedEvent {
	valid := make([]*queuedEvent, 0, len(batch))
	for _, e := range batch {
		if e.body == nil && !e.invalid {
			var err error
			e.body, err = marshalBody(e.Event)
			if err != nil {
				e.invalid = true
				o.writer.Lose(1, err.Error())
			}
		}
		if !e.invalid {
			valid = append(valid, e)
		}
	}
	return valid
}

// marshalBody returns an event with its time repeated as "timestamp", the name that
// Standard Webhooks uses.
func marshalBody(e events.Event) ([]byte, error) {
	return jsonbody.Marshal(struct {
		events.Event
		Timestamp events.Time `json:"timestamp"`
	}{e, e.Time})
}

// transact writes a batch and then updates the endpoints' queues.
func (o *Outbox) transact(batch []*queuedEvent, results []result, expire bool) error {
	now := time.Now()
	added := make([]key, 0, len(batch))
	var done *txn
	update := o.store.appendLocked
	if len(batch) == 0 {
		update = o.store.updateLocked
	}
	o.store.writeMu.Lock()
	defer o.store.writeMu.Unlock()
	err := update(func(c *txn) error {
		done = c
		if err := c.finish(results, now); err != nil {
			return err
		}
		for i, e := range batch {
			seq, err := c.nextSeq()
			if err != nil {
				return err
			}
			added = append(added, key{seq, e.Room})
			for _, to := range o.endpoints {
				if err := c.put(to.id, bucketPending, added[i], &record{Origin: e.Origin, Since: now.UnixMilli(), Body: e.body}); err != nil {
					return err
				}
			}
		}
		cleanup := c.trim
		if expire {
			cleanup = c.expire
		}
		for id := range c.backlogs { // includes endpoints that are no longer configured
			if err := cleanup(id, &o.cfg, now); err != nil {
				return err
			}
		}
		return c.trimToDisk()
	})
	if err != nil {
		return err
	}
	for _, e := range o.endpoints {
		e.add(added, now)
	}
	o.afterCleanup(done)
	return nil
}

// afterCleanup takes the events that a committed transaction has displaced out of the
// endpoints' queues, and reports them.
func (o *Outbox) afterCleanup(c *txn) {
	if c.more {
		o.requestCleanup()
	}
	for _, e := range o.endpoints {
		e.drop(keysOf(c.moved, e.id))
	}
	o.writer.Lose(c.discarded, "the disk is almost full")
	if c.deadLettered > 0 && o.overflowLog.Allow() {
		o.log.Warn("webhook events became dead letters: too old or too many", "events", c.deadLettered, "room", c.moved[0].key.room)
	}
}

// finish removes the events in results from the pending events.
func (c *txn) finish(results []result, now time.Time) error {
	for _, r := range results {
		var err error
		if r.dead {
			err = c.deadLetter(r.endpoint, r.key, reasonRefused, r.failure, r.tries, now)
		} else {
			_, err = c.remove(r.endpoint, r.key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func keysOf(places []eventRef, endpoint string) []key {
	var keys []key
	for _, p := range places {
		if p.endpoint == endpoint {
			keys = append(keys, p.key)
		}
	}
	return keys
}
