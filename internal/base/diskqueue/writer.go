package diskqueue

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Limits of one commit, in values and in bytes. A single value may exceed MaxBatchBytes.
const (
	MaxBatch      = 4096
	MaxBatchBytes = 2 << 20
)

const reportInterval = time.Minute

// WriterConfig configures a Writer. All fields are required, but Copies and Gather may be 0.
type WriterConfig[T any] struct {
	MaxBytes int           // of the values in memory
	Copies   int           // how often Commit stores each value; 0 means once
	Gather   time.Duration // how long values are collected before a commit
	Recover  time.Duration // delay before a failed commit is retried

	// Commit writes a batch, which may be empty, together with the owner's other changes.
	// One goroutine calls it. After a failure it gets the same values again. It must not
	// modify the slice.
	Commit func(batch []T) error

	// OnLoss and OnFailure are each called at most once a minute.
	OnLoss    func(reason string, total uint64)
	OnFailure func(error)
}

// Writer is a bounded queue in memory whose goroutine commits the values in order and in
// batches. While commits fail, the values stay in memory. When it is full, it drops the
// newest values of the account that has the most bytes waiting.
type Writer[T any] struct {
	cfg    WriterConfig[T]
	wake   chan struct{} // capacity 1; requests a commit after Gather
	flush  chan struct{} // capacity 1; requests a commit now
	stop   chan struct{} // closed by Close
	worker sync.WaitGroup

	mu         sync.Mutex // guards the fields below
	batch      []T        // being committed; only the goroutine changes it, and reads it without mu
	batchBytes int64
	waiting    []queued[T] // follow the batch, by ascending Seq
	ledger     Ledger      // of waiting, without the dropped values
	last       uint64      // Seq of the latest value
	syncs      []syncRequest
	closed     bool

	lost, failures           atomic.Uint64
	lossLimit, failuresLimit Throttle
}

// queued is a value that waits for a commit.
type queued[T any] struct {
	Charge
	value   T
	dropped bool
}

// syncRequest is a call of Sync, which ends when no value up to the Seq target is left.
type syncRequest struct {
	target uint64
	done   chan struct{}
}

// NewWriter returns a Writer that commits nothing before Start.
func NewWriter[T any](cfg WriterConfig[T]) *Writer[T] {
	return &Writer[T]{cfg: cfg, wake: make(chan struct{}, 1), flush: make(chan struct{}, 1), stop: make(chan struct{})}
}

// Start starts the goroutine. The caller must call Close.
func (w *Writer[T]) Start() { w.worker.Go(w.run) }

// Close commits the remaining values, or counts them as lost if that fails. It may be
// called repeatedly.
func (w *Writer[T]) Close() {
	w.mu.Lock()
	if !w.closed {
		w.closed = true
		close(w.stop)
	}
	w.mu.Unlock()
	w.worker.Wait()
}

// Put queues a value without blocking, and sets the Seq of its charge. If the queue is closed,
// the value is lost.
func (w *Writer[T]) Put(value T, c Charge) {
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		w.Lose(1, "the outbox is closed")
		return
	}
	w.last++
	c.Seq = w.last
	w.waiting = append(w.waiting, queued[T]{Charge: c, value: value})
	w.ledger.Add(c)
	dropped := w.trim()
	w.mu.Unlock()
	w.Lose(dropped, "the write queue is full")
	w.Wake()
}

// trim enforces MaxBytes and returns the number of values that it dropped. The caller holds
// w.mu.
func (w *Writer[T]) trim() (dropped uint64) {
	for ; w.ledger.Len() > 0 && w.batchBytes+w.ledger.Bytes() > int64(w.cfg.MaxBytes); dropped++ {
		_, newest, _ := w.ledger.Largest(ByBytes)
		w.ledger.Remove(newest)
		at, _ := slices.BinarySearchFunc(w.waiting, newest.Seq, func(q queued[T], seq uint64) int { return cmp.Compare(q.Seq, seq) })
		w.waiting[at] = queued[T]{Charge: newest, dropped: true}
	}
	if len(w.waiting) > 2*w.ledger.Len() {
		w.waiting = slices.DeleteFunc(w.waiting, func(q queued[T]) bool { return q.dropped })
	}
	return dropped
}

// Wake requests a commit after Gather, even if no value is queued.
func (w *Writer[T]) Wake() { signal(w.wake) }

// Flush requests a commit now, even if no value is queued.
func (w *Writer[T]) Flush() { signal(w.flush) }

// Sync waits for a commit that starts after the call, and until all earlier values are
// committed.
func (w *Writer[T]) Sync(ctx context.Context) error {
	done := make(chan struct{})
	w.mu.Lock()
	w.syncs = append(w.syncs, syncRequest{w.last, done})
	w.mu.Unlock()
	w.Flush()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for the disk: %w", context.Cause(ctx))
	}
}

// Lose counts and reports n values as lost.
func (w *Writer[T]) Lose(n uint64, reason string) {
	if total := w.lost.Add(n); n > 0 && w.lossLimit.Allow() {
		w.cfg.OnLoss(reason, total)
	}
}

// Lost returns the number of values that were lost.
func (w *Writer[T]) Lost() uint64 { return w.lost.Load() }

// Failures returns the number of commits that failed and were retried.
func (w *Writer[T]) Failures() uint64 { return w.failures.Load() }

func (w *Writer[T]) run() {
	for w.await() {
		for err := w.commitAll(); err != nil; err = w.commitAll() {
			w.failures.Add(1)
			if w.failuresLimit.Allow() {
				w.cfg.OnFailure(err)
			}
			if !w.sleep(w.cfg.Recover, nil) {
				break
			}
		}
	}
	if err := w.commitAll(); err != nil {
		w.Lose(uint64(len(w.batch)+w.ledger.Len()), err.Error()) // Put no longer changes them
	}
}

// await waits until a commit is due. It returns false once the Writer is closed.
func (w *Writer[T]) await() bool {
	select {
	case <-w.wake:
		return w.sleep(w.cfg.Gather, w.flush)
	case <-w.flush:
		return true
	case <-w.stop:
		return false
	}
}

// sleep waits for d or for interrupt. It returns false once the Writer is closed.
func (w *Writer[T]) sleep(d time.Duration, interrupt <-chan struct{}) bool {
	select {
	case <-time.After(d):
	case <-interrupt:
	case <-w.stop:
		return false
	}
	return true
}

// commitAll commits at least once, and continues while more than a batch is waiting.
func (w *Writer[T]) commitAll() error {
	for more := true; more; {
		w.mu.Lock()
		w.fillBatch()
		syncs := len(w.syncs)
		more = len(w.waiting) > 0
		w.mu.Unlock()
		if err := w.cfg.Commit(w.batch); err != nil {
			if len(w.batch) > 0 {
				_ = w.cfg.Commit(nil) // the other changes may free space that the batch needs
			}
			return err
		}
		w.release(syncs)
	}
	return nil
}

// fillBatch moves the oldest waiting values to the batch. Those can no longer be dropped, so
// the batch leaves most of the queue to other accounts. The caller holds w.mu.
func (w *Writer[T]) fillBatch() {
	maxBytes := int64(min(MaxBatchBytes/max(w.cfg.Copies, 1), w.cfg.MaxBytes/4))
	for ; len(w.waiting) > 0; w.waiting = w.waiting[1:] {
		q := w.waiting[0]
		if q.dropped {
			continue
		}
		if len(w.batch) == MaxBatch || len(w.batch) > 0 && w.batchBytes+q.Size > maxBytes {
			return
		}
		w.batch, w.batchBytes = append(w.batch, q.value), w.batchBytes+q.Size
		w.ledger.Remove(q.Charge)
		w.waiting[0] = queued[T]{}
	}
	w.waiting = nil // release the backing array, which may have grown
}

// release forgets the committed batch, and ends those of the first syncs calls of Sync that
// have no further value to wait for.
func (w *Writer[T]) release(syncs int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.batch, w.batchBytes = nil, 0
	for ; syncs > 0 && (len(w.waiting) == 0 || w.waiting[0].Seq > w.syncs[0].target); syncs-- {
		close(w.syncs[0].done)
		w.syncs = w.syncs[1:]
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default: // a signal is already pending
	}
}

// Throttle allows one report a minute.
type Throttle struct{ last atomic.Int64 } // in Unix nanoseconds

// Allow reports whether a report is due, and counts it.
func (t *Throttle) Allow() bool {
	now, last := time.Now().UnixNano(), t.last.Load()
	return now-last > int64(reportInterval) && t.last.CompareAndSwap(last, now)
}
