package webhook

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/events"
	"github.com/sluicemedia/sluice/internal/retry"
)

const maxBatch = 4096 // events per commit

// batch holds the changes of one commit.
type batch struct {
	events  []events.Event
	bodies  [][]byte
	results []result
	flushes []chan struct{}
	bytes   int
}

// take moves queued events and results into the batch.
func (o *Outbox) take(b *batch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := min(len(o.queue), maxBatch-len(b.events))
	for _, e := range o.queue[:n] {
		b.bytes += len(e.Data) + eventOverhead
	}
	b.events = append(b.events, o.queue[:n]...)
	b.results = append(b.results, o.results...)
	o.queue, o.results = o.queue[n:], nil
	if len(o.queue) == 0 {
		o.queue = nil // release the backing array, which may have grown
		b.flushes, o.flushes = append(b.flushes, o.flushes...), nil
	} else {
		o.signal()
	}
}

func (o *Outbox) hasWork() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.queue)+len(o.results) > 0
}

// queued returns the number of events that the writer has not taken yet.
func (o *Outbox) queued() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.queue)
}

// write is the writer goroutine. It commits events and results in batches until ctx is
// done, and then commits the rest.
func (o *Outbox) write(ctx context.Context) {
	sweep := time.NewTicker(o.cfg.Sweep)
	defer sweep.Stop()
	b := &batch{}
	var failedLog time.Time
	for ctx.Err() == nil {
		expire := o.needsCleanup
		if !expire {
			select {
			case <-o.wake:
				_ = retry.Sleep(ctx, o.cfg.Gather) // the batch is committed even if ctx is done
			case <-sweep.C:
				expire = true
			case <-ctx.Done():
			}
		}
		o.take(b)
		for err := o.commit(b, expire); err != nil; err = o.commit(b, expire) {
			o.failedWrites.Add(1)
			if time.Since(failedLog) > logInterval {
				failedLog = time.Now()
				o.log.Error("the webhook outbox cannot be written; events are queued in memory", "err", err)
			}
			if retry.Sleep(ctx, o.cfg.Recover) != nil {
				break
			}
			o.take(b)
		}
	}
	for more := true; more; more = o.hasWork() {
		o.take(b)
		if err := o.commit(b, false); err != nil {
			o.lose(uint64(len(b.events)+o.queued()), err.Error())
			return
		}
	}
}

// commit writes a batch and resets it. If that fails, it tries the results alone,
// because they free space that the events may need.
func (o *Outbox) commit(b *batch, expire bool) error {
	o.encode(b)
	var err error
	if len(b.events)+len(b.results) > 0 || expire {
		err = o.transact(b, expire)
	}
	if err != nil && len(b.events) > 0 && len(b.results) > 0 {
		resultsOnly := &batch{results: b.results}
		if o.transact(resultsOnly, false) == nil {
			b.results = nil
		}
	}
	if err != nil {
		return err
	}
	o.mu.Lock()
	o.bytes -= b.bytes
	o.mu.Unlock()
	b.flushed()
	return nil
}

// flushed wakes the callers of Sync and resets the batch.
func (b *batch) flushed() {
	for _, f := range b.flushes {
		close(f)
	}
	*b = batch{}
}

// encode encodes the request bodies of new events. It drops an event whose data is not
// valid JSON, because a retry cannot succeed.
func (o *Outbox) encode(b *batch) {
	for i := len(b.bodies); i < len(b.events); {
		body, err := marshalBody(b.events[i])
		if err != nil {
			o.lose(1, err.Error())
			b.events = slices.Delete(b.events, i, i+1)
			continue
		}
		b.bodies = append(b.bodies, body)
		i++
	}
}

// marshalBody returns an event with its time repeated as "timestamp", the name that
// Standard Webhooks uses.
func marshalBody(e events.Event) ([]byte, error) {
	return json.Marshal(struct {
		events.Event
		Timestamp events.Time `json:"timestamp"`
	}{e, e.Time})
}

// transact writes a batch and then updates the endpoints' queues.
func (o *Outbox) transact(b *batch, expire bool) error {
	now := time.Now()
	added := make([]key, 0, len(b.events))
	var moved []eventRef
	more := false
	o.store.writeMu.Lock()
	defer o.store.writeMu.Unlock()
	err := o.store.updateLocked(func(c *txn) error {
		if err := c.finish(b.results, now); err != nil {
			return err
		}
		for i, e := range b.events {
			seq, err := c.nextSeq()
			if err != nil {
				return err
			}
			added = append(added, key{seq, e.Room})
			for _, to := range o.endpoints {
				if err := c.put(to.id, added[i], &record{Since: now.UnixMilli(), Body: b.bodies[i]}); err != nil {
					return err
				}
			}
		}
		cleanup := c.trim
		if expire {
			cleanup = c.expire
		}
		for id := range c.usages { // includes endpoints that are no longer configured
			if err := cleanup(id, &o.cfg, now); err != nil {
				return err
			}
		}
		moved, more = c.moved, c.more
		return nil
	})
	if err != nil {
		return err
	}
	o.needsCleanup = more
	for _, e := range o.endpoints {
		e.add(added, now)
		e.drop(keysOf(moved, e.id))
	}
	if len(moved) > 0 {
		o.log.Warn("webhook events became dead letters: too old or too many", "events", len(moved))
	}
	return nil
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
