// Package fairqueue lets requests wait a short time for their turn, so that a burst is delayed
// instead of refused, and one caller's burst does not delay the others.
package fairqueue

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

const (
	// MaxWait is how long a request waits, in all of its queues together.
	MaxWait = 2 * time.Second
	// MaxLen is the number of requests that may wait in one queue.
	MaxLen = 2048
)

// request is what all queues know about a request. Only the request's goroutine uses it.
type request struct {
	holder fairshare.Holder
	waited time.Duration
}

type requestKey struct{}

// WithHolder returns a context for one request of a caller. If ctx already is one, it is returned.
// Requests with any other context count as those of one caller.
func WithHolder(ctx context.Context, h fairshare.Holder) context.Context {
	if ctx.Value(requestKey{}) != nil {
		return ctx
	}
	return context.WithValue(ctx, requestKey{}, &request{holder: h})
}

// Queue holds waiting requests. The caller with the smallest share of the queue goes first, and
// requests with equal shares go in order of arrival. The zero value is empty.
//
// As with sync.Cond, the owner of a Queue guards it with the lock of the resource that requests
// wait for, and holds that lock for every call.
type Queue struct {
	waiters []*waiter // in order of arrival
	shares  fairshare.Shares
}

type waiter struct {
	holder  fairshare.Holder
	granted bool
	removed chan struct{} // closed when it leaves the queue
}

// Len returns the number of waiting requests.
func (q *Queue) Len() int { return len(q.waiters) }

// Wait waits for Grant, with mu unlocked, and reports whether the request got its turn. It gives
// up after MaxWait, or when ctx or stop is done. stop may be nil.
//
// If full is true or MaxLen requests are waiting, the newest request of the largest caller gives
// up at once, which may be this one.
func (q *Queue) Wait(ctx context.Context, mu sync.Locker, full bool, stop <-chan struct{}) (granted bool) {
	r, ok := ctx.Value(requestKey{}).(*request)
	if !ok {
		r = &request{}
	}
	if ctx.Err() != nil || r.waited >= MaxWait {
		return false
	}
	w := &waiter{holder: r.holder, removed: make(chan struct{})}
	q.waiters = append(q.waiters, w)
	q.shares.Add(w.holder)
	if full || q.Len() > MaxLen {
		q.remove(q.last())
	}

	mu.Unlock()
	start, timeout := time.Now(), time.NewTimer(MaxWait-r.waited)
	defer timeout.Stop()
	select {
	case <-w.removed:
	case <-timeout.C:
	case <-ctx.Done():
	case <-stop:
	}
	r.waited += time.Since(start)
	mu.Lock()

	if i := slices.Index(q.waiters, w); i >= 0 {
		q.remove(i)
	}
	return w.granted
}

// Grant gives the next request its turn, which its Wait is then certain to report. It returns
// false if the queue is empty.
func (q *Queue) Grant() bool {
	if q.Len() == 0 {
		return false
	}
	i := q.first()
	q.waiters[i].granted = true
	q.remove(i)
	return true
}

// first returns the index of the oldest request of the smallest caller.
func (q *Queue) first() (index int) {
	smallest := q.shares.Of(q.waiters[0].holder)
	for i, w := range q.waiters {
		if share := q.shares.Of(w.holder); share < smallest {
			index, smallest = i, share
		}
	}
	return index
}

// last returns the index of the newest request of the largest caller.
func (q *Queue) last() (index int) {
	largest := 0
	for i, w := range q.waiters {
		if share := q.shares.Of(w.holder); share >= largest {
			index, largest = i, share
		}
	}
	return index
}

func (q *Queue) remove(i int) {
	w := q.waiters[i]
	q.waiters = slices.Delete(q.waiters, i, i+1)
	q.shares.Remove(w.holder)
	close(w.removed)
}
