// Package kafka exports analytics events to a Kafka topic.
//
// Events are written to an outbox on disk and deleted once all in-sync replicas have them.
// One goroutine sends one batch at a time, which keeps the events of each key in order.
package kafka

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/base/diskqueue"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	batchBytes       = 512 << 10
	attemptTimeout   = 30 * time.Second
	idleTimeout      = 5 * time.Minute
	minWait, maxWait = 250 * time.Millisecond, 15 * time.Second
	logInterval      = time.Minute
)

// Config configures an Exporter.
type Config struct {
	Target
	Path     string // of the outbox file
	MaxBytes int64  // of the events in the outbox
	Log      *slog.Logger

	SharedSpace func() (left int64, shared bool) // see diskspace.Shared; may be nil
}

// Stats describes the outbox and counts events since Open.
type Stats struct {
	diskqueue.QueueStats
	Sent     uint64
	Rejected uint64 // events that the broker will never accept
	Failing  bool   // the last attempt failed
}

// Exporter sends events to Kafka.
type Exporter struct {
	target Target
	log    *slog.Logger
	queue  *diskqueue.Queue

	finish chan struct{} // closed to end the goroutine at an empty outbox or a failure
	cancel context.CancelFunc
	done   chan struct{} // closed when the goroutine has ended

	sent, rejected atomic.Uint64
	failing        atomic.Bool

	// The goroutine owns the fields below.
	client          *kgo.Client // nil while disconnected
	responses       responseGate
	settled         map[uint64]int  // sizes of the records of the current batch that were sent or rejected
	failures        int             // consecutive failed attempts
	logged          map[string]bool // causes of those failures
	rejectionLogged time.Time
}

// Open opens the outbox and starts to send, without waiting for a broker. The caller must
// call Close.
func Open(cfg Config) (*Exporter, error) {
	queue, err := diskqueue.OpenQueue(diskqueue.QueueConfig{Path: cfg.Path, MaxBytes: cfg.MaxBytes, Log: cfg.Log, SharedSpace: cfg.SharedSpace})
	if err != nil {
		return nil, fmt.Errorf("kafka: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background()) //nolint:forbidigo // Close cancels it
	x := &Exporter{
		target: cfg.Target, log: cfg.Log, queue: queue, finish: make(chan struct{}), cancel: cancel, done: make(chan struct{}),
		settled: map[uint64]int{}, logged: map[string]bool{},
	}
	go x.run(ctx)
	return x, nil
}

// Put queues an event without blocking.
func (x *Exporter) Put(e schema.Event) {
	value, err := json.Marshal(e)
	if err != nil { // only for a time outside the years 0 to 9999
		x.rejected.Add(1)
		return
	}
	x.queue.Put(slices.Concat(value, []byte(keySeparator), []byte(cmp.Or(e.Room, e.Node))))
}

// keySeparator follows the value and precedes the key in the outbox. Compact JSON does not
// contain it.
const keySeparator = "\n"

func kafkaRecord(r diskqueue.Record) *kgo.Record {
	value, key, _ := bytes.Cut(r.Data, []byte(keySeparator))
	return &kgo.Record{Key: key, Value: value}
}

// Stats returns the current backlog and counters.
func (x *Exporter) Stats() Stats {
	return Stats{QueueStats: x.queue.Stats(), Sent: x.sent.Load(), Rejected: x.rejected.Load(), Failing: x.failing.Load()}
}

// Close sends the remaining events until an attempt fails or ctx is done, and closes the
// outbox. Events that were not sent stay in it.
func (x *Exporter) Close(ctx context.Context) error {
	_ = x.queue.Sync(ctx) // the queue logs write errors
	close(x.finish)
	if x.queue.Stats().Records > 0 {
		select {
		case <-x.done:
		case <-ctx.Done():
		}
	}
	x.cancel()
	<-x.done
	if n := x.queue.Stats().Records; n > 0 {
		x.log.Warn("events that Kafka has not accepted stay on this node: keep its data directory and start it again", "events", n)
	}
	return x.queue.Close()
}

func (x *Exporter) run(ctx context.Context) {
	defer close(x.done)
	defer x.disconnect()
	for {
		finishing := isClosed(x.finish)
		n, err := x.sendBatch(ctx)
		if ctx.Err() != nil {
			return
		}
		x.report(err)
		switch {
		case err == nil && n > 0:
		case finishing:
			return
		case err != nil:
			x.disconnect() // the next client starts with current credentials and metadata
			select {
			case <-time.After(retry.Backoff(minWait, maxWait, x.failures)):
			case <-x.finish:
			}
		default:
			x.awaitEvents()
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// awaitEvents waits for new events or for Close. After idleTimeout it closes the client,
// whose timers would keep waking the process.
func (x *Exporter) awaitEvents() {
	for idle := time.After(idleTimeout); ; {
		select {
		case <-idle:
			x.disconnect()
		case <-x.queue.Ready():
			return
		case <-x.finish:
			return
		}
	}
}

func (x *Exporter) disconnect() {
	if x.client != nil {
		x.client.Close()
		x.client = nil
	}
}

// sendBatch sends the oldest events and returns their number. It connects even if there are
// none, so that a wrong setting shows when the node starts.
func (x *Exporter) sendBatch(ctx context.Context) (int, error) {
	if x.client == nil {
		client, _, err := x.target.connect(ctx, true, &x.responses)
		if err != nil {
			return 0, err
		}
		x.client = client
	}
	// Settled records do not count, or refused ones could be all that a batch has left to try.
	size := batchBytes
	for _, n := range x.settled {
		size += n
	}
	batch, err := x.queue.Read(0, size)
	if err != nil || len(batch) == 0 {
		return 0, err
	}
	maps.DeleteFunc(x.settled, func(seq uint64, _ int) bool { // a full outbox dropped them
		_, found := slices.BinarySearchFunc(batch, seq, func(r diskqueue.Record, seq uint64) int { return cmp.Compare(r.Seq, seq) })
		return !found
	})
	if err := x.send(ctx, batch); err != nil {
		return 0, x.explain(ctx, err)
	}
	x.queue.Ack(batch[len(batch)-1].Seq)
	clear(x.settled)
	return len(batch), nil
}

// explain looks for the cause of kgo.ErrRecordRetries, which does not say why a partition's
// leader could not be reached.
func (x *Exporter) explain(ctx context.Context, err error) error {
	if !errors.Is(err, kgo.ErrRecordRetries) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	_, cause := x.target.Check(ctx)
	return cmp.Or(cause, err)
}

// produce makes one attempt to send the records, and settles those that succeed. All are
// buffered before a response is handled, so that a failure also fails the later records of its
// partition.
func (x *Exporter) produce(ctx context.Context, records []diskqueue.Record) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	type result struct {
		diskqueue.Record
		err error
	}
	results := make(chan result, len(records))
	x.responses.mu.Lock()
	for _, r := range records {
		x.client.Produce(ctx, kafkaRecord(r), func(_ *kgo.Record, err error) { results <- result{r, err} })
	}
	x.responses.mu.Unlock()
	flushErr := x.client.Flush(ctx)
	if flushErr != nil {
		x.disconnect() // fails the records in flight
	}
	var first error
	for range records {
		if r := <-results; r.err == nil {
			x.settled[r.Seq] = len(r.Data)
			x.sent.Add(1)
		} else {
			first = cmp.Or(first, r.err)
		}
	}
	return cmp.Or(flushErr, first)
}

// report records the result of an attempt, and logs each cause once per outage. It does not
// log a single failure, which is normal while a topic is created or a leader changes.
func (x *Exporter) report(err error) {
	x.failing.Store(err != nil)
	if err == nil {
		if len(x.logged) > 0 {
			x.log.Info("the export to Kafka has resumed", "events", x.queue.Stats().Records)
		}
		x.failures = 0
		clear(x.logged)
		return
	}
	x.failures++
	if cause := Diagnose(err); x.failures > 1 && !x.logged[cause.Name] {
		x.logged[cause.Name] = true
		x.log.Error("the export to Kafka fails; events are kept on disk", "cause", cause.Name, "topic", x.target.Topic, "err", err, "do", cause.Remedy)
	}
}
