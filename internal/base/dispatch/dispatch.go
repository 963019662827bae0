// Package dispatch runs callbacks in order, after the code that queued them has
// released its locks.
package dispatch

import (
	"runtime"
	"sync"
)

// yieldInterval is the number of values that Drain handles before it yields the
// processor to goroutines that have packets to send.
const yieldInterval = 32

// Queue passes values to Handle in the order in which they were added. It has no
// goroutine of its own: callers drain it, or start a goroutine to do so if they cannot
// wait.
type Queue[T any] struct {
	// Handle must not block. If it is nil, the queue discards all values.
	Handle func(T)

	mu       sync.Mutex // guards the fields below
	pending  []T
	draining bool
}

// Put queues v. The caller may hold locks.
func (q *Queue[T]) Put(v T) {
	if q.Handle == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending = append(q.pending, v)
}

// Idle reports whether the queue is empty or already being drained.
func (q *Queue[T]) Idle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.draining || len(q.pending) == 0
}

// Drain handles the queued values. The caller must hold no locks. To preserve order,
// only one caller drains at a time and the others return immediately.
func (q *Queue[T]) Drain() {
	if q.Handle == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.draining {
		return
	}
	q.draining = true
	for len(q.pending) > 0 {
		batch := q.pending
		q.pending = nil
		q.mu.Unlock()
		for i, v := range batch {
			q.Handle(v)
			if i%yieldInterval == yieldInterval-1 {
				runtime.Gosched()
			}
		}
		q.mu.Lock()
	}
	q.draining = false
}
