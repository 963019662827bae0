package parquet

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/base/atomicfile"
	"github.com/sluicemedia/sluice/internal/base/diskqueue"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	minRetryDelay = time.Second
	maxRetryDelay = 2 * time.Minute
	checkTimeout  = time.Minute
)

// destination is where the files go.
type destination interface {
	// put stores a local file under a key. Readers see all of it or nothing.
	put(ctx context.Context, key, file string) error
	check(ctx context.Context) error // tries to write
	close()
}

// Exporter writes events to a store.
type Exporter struct {
	cfg   Config
	dest  destination
	queue *diskqueue.Queue
	batch *batch // nil if the outbox has none; used only by run

	flushes chan chan error
	stop    context.CancelFunc
	stopped chan struct{}

	files, failures, unreadable atomic.Uint64
	batchEvents                 atomic.Int64
	failing                     atomic.Bool
}

// Stats describes the state of an Exporter. Counts begin at [Open].
type Stats struct {
	Files    uint64 // written to the store
	Failures uint64 // failed attempts to write
	Failing  bool   // the latest attempt failed
	Backlog  int64  // events that are not in the store yet
	Dropped  uint64 // events that were lost
}

// Open starts an Exporter, which continues with the events in its outbox. It does not wait for
// the store.
func Open(cfg Config) (*Exporter, error) {
	dest, err := cfg.openDestination()
	if err != nil {
		return nil, err
	}
	x, err := start(cfg, dest)
	if err != nil {
		dest.close()
		return nil, fmt.Errorf("open the outbox: %w", err)
	}
	return x, nil
}

func start(cfg Config, dest destination) (x *Exporter, err error) {
	cfg.Interval, cfg.MaxBacklog = cmp.Or(cfg.Interval, defaultInterval), cmp.Or(cfg.MaxBacklog, defaultMaxBacklog)
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	if err := os.MkdirAll(cfg.Outbox, 0o700); err != nil {
		return nil, err
	}
	x = &Exporter{cfg: cfg, dest: dest, flushes: make(chan chan error), stopped: make(chan struct{})}
	x.batch, err = findBatch(cfg.Outbox)
	if err != nil {
		return nil, err
	}
	x.queue, err = diskqueue.OpenQueue(diskqueue.QueueConfig{Path: filepath.Join(cfg.Outbox, "queue.db"), MaxBytes: cfg.MaxBacklog, Log: cfg.Log, SharedSpace: cfg.SharedSpace})
	if err != nil {
		return nil, err
	}
	var ctx context.Context
	ctx, x.stop = context.WithCancel(context.Background()) //nolint:forbidigo // Close ends it
	go x.run(ctx)
	return x, nil
}

// Put queues an event. It never blocks.
func (x *Exporter) Put(e schema.Event) {
	data, err := json.Marshal(e)
	if err != nil { // the year is out of range
		x.unreadable.Add(1)
		return
	}
	x.queue.Put(data)
}

// Flush writes all waiting events to the store now. If that fails or ctx is done first, the
// rest stays in the outbox.
func (x *Exporter) Flush(ctx context.Context) error {
	if err := x.queue.Sync(ctx); err != nil {
		return err
	}
	result := make(chan error, 1)
	for flushes := x.flushes; ; flushes = nil {
		select {
		case flushes <- result:
		case err := <-result:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-x.stopped:
			return os.ErrClosed
		}
	}
}

// Close stops the Exporter without waiting for the store. The next [Open] continues with the
// events that are left.
func (x *Exporter) Close() error {
	x.stop()
	<-x.stopped
	x.dest.close()
	return x.queue.Close()
}

// Stats returns the current statistics.
func (x *Exporter) Stats() Stats {
	q := x.queue.Stats()
	return Stats{
		Files: x.files.Load(), Failures: x.failures.Load(), Failing: x.failing.Load(),
		Backlog: int64(q.Records) + x.batchEvents.Load(), Dropped: q.Dropped + x.unreadable.Load(),
	}
}

func (x *Exporter) run(ctx context.Context) {
	defer close(x.stopped)
	if x.batch == nil { // otherwise its files test the store
		checkCtx, cancel := context.WithTimeout(ctx, checkTimeout)
		x.report(ctx, x.dest.check(checkCtx))
		cancel()
	}
	for failures := 0; ; {
		flush := x.wait(ctx, failures)
		if ctx.Err() != nil {
			return
		}
		err := x.export(ctx)
		for flush != nil && err == nil && x.queue.Stats().Records > 0 {
			err = x.export(ctx)
		}
		failures++
		if err == nil {
			failures = 0
		}
		x.report(ctx, err)
		if flush != nil {
			flush <- err
		}
	}
}

// wait returns when a batch is due or ctx is done. If the cause is a call to Flush, it returns
// the channel for the result.
func (x *Exporter) wait(ctx context.Context, failures int) (flush chan error) {
	var due <-chan time.Time
	if failures > 0 {
		due = time.After(retry.Backoff(minRetryDelay, maxRetryDelay, failures))
	}
	for {
		switch q := x.queue.Stats(); {
		case failures > 0:
		case x.batch != nil, q.Records >= maxBatchEvents, q.Bytes >= min(maxBatchBytes, q.Limit/4):
			return nil
		case q.Records > 0 && due == nil:
			// The oldest event is in the future if the clock was set back.
			due = time.After(x.cfg.Interval - max(0, time.Since(q.Oldest)))
		}
		select {
		case <-x.queue.Ready():
		case <-due:
			return nil
		case flush = <-x.flushes:
			return flush
		case <-ctx.Done():
			return nil
		}
	}
}

// report records the result of an attempt to write. The retry delay limits the rate of its log.
func (x *Exporter) report(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	switch wasFailing := x.failing.Swap(err != nil); {
	case err != nil:
		x.failures.Add(1)
		x.cfg.Log.Error("Parquet files cannot be written; analytics events wait on disk", "err", err)
	case wasFailing:
		x.cfg.Log.Info("Parquet files are written again")
	}
}

// export moves one batch to the store: the unfinished one, or else a new one.
func (x *Exporter) export(ctx context.Context) error {
	if x.batch == nil {
		b, unreadable, err := writeBatch(ctx, x.cfg.Outbox, x.queue)
		if b == nil {
			return err
		}
		x.batch = b
		if unreadable > 0 {
			x.unreadable.Add(unreadable)
			x.cfg.Log.Warn("damaged analytics events dropped", "events", unreadable)
		}
	}
	// The batch must be durable before the queue forgets its events.
	if err := atomicfile.SyncDir(x.cfg.Outbox); err != nil {
		return err
	}
	if x.batch.queue == x.queue.ID() {
		x.queue.Ack(x.batch.last)
	}
	x.batchEvents.Store(x.batch.events)
	dir := x.batch.dir(x.cfg.Outbox)
	if err := x.storeFiles(ctx, dir); err != nil {
		return err
	}
	x.batchEvents.Store(0)
	// Until the queue has committed the Ack, only the directory says that its events are done.
	if err := x.queue.Sync(ctx); err != nil {
		return err
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	x.batch = nil
	return atomicfile.SyncDir(x.cfg.Outbox)
}

// storeFiles moves the files of a batch to the store.
func (x *Exporter) storeFiles(ctx context.Context, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) { // an operator may have deleted it
		return err
	}
	for _, entry := range entries {
		key, ok := storeKey(entry.Name())
		if !ok {
			continue
		}
		name := filepath.Join(dir, entry.Name())
		if err := x.dest.put(ctx, key, name); err != nil {
			return err
		}
		x.files.Add(1)
		if err := os.Remove(name); err != nil {
			return err
		}
	}
	return nil
}
