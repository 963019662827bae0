package webhook

import (
	"container/heap"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// endpoint is one receiver and its pending events.
//
// There are two kinds of failure. If the receiver is unavailable (it is unreachable,
// times out or reports that it is busy), all delivery pauses for a while and then a
// single request probes it. If the receiver rejects an event, only that event's room
// waits.
type endpoint struct {
	id  string // hash of the URL; names the endpoint in the file
	url string
	cfg *Config
	do  func(context.Context, *endpoint, job) outcome
	// wake has capacity 1 and signals a worker's result or a new event.
	wake chan struct{}

	mu            sync.Mutex // guards the fields below
	rooms         map[string]*roomQueue
	idle          roomHeap  // rooms that have events but none in flight
	inFlight      int       // number of requests
	failures      int       // consecutive failures of an unavailable receiver
	unavailableAt time.Time // when the last of those failures was counted
	pausedUntil   time.Time // nothing is sent before this time
	lastSuccess   time.Time
	lastErr       string
	failedAt      time.Time
	sent          uint64
	failed        map[string]uint64 // by class
}

// roomQueue holds the pending events of one room.
type roomQueue struct {
	room     string
	seqs     []uint64 // ascending; the first is next
	due      time.Time
	index    int    // in endpoint.idle; -1 while an event is in flight
	inFlight uint64 // sequence number of the event in flight, or 0
	failed   uint64 // sequence number of the event whose attempts tries counts
	tries    int
}

// job is one event to send.
type job struct {
	key     key
	started time.Time
}

// outcomeKind classifies a delivery attempt.
type outcomeKind int

const (
	delivered   outcomeKind = iota
	missing                 // the event is no longer in the outbox
	rejected                // the receiver rejected this event
	unavailable             // the receiver accepts no events at the moment
)

// outcome is the result of a delivery attempt.
type outcome struct {
	kind    outcomeKind
	class   string        // of the failure
	failure string        // description of the failure
	wait    time.Duration // delay requested by the receiver; 0 means the normal backoff
}

func newEndpoint(url string, cfg *Config) *endpoint {
	return &endpoint{
		id: endpointID(url), url: url, cfg: cfg, wake: make(chan struct{}, 1),
		rooms: map[string]*roomQueue{}, failed: map[string]uint64{},
	}
}

// run delivers events until ctx is done. It calls done for each event that is no longer
// pending, with the number of attempts if it is a dead letter.
func (e *endpoint) run(ctx context.Context, done func(*endpoint, key, outcome, int)) {
	var workers sync.WaitGroup
	jobs := make(chan job)
	for range e.cfg.Workers {
		workers.Go(func() {
			for j := range jobs {
				if o := e.do(ctx, e, j); ctx.Err() == nil || o.kind == delivered {
					if final, tries := e.finish(j, o, time.Now()); final {
						done(e, j.key, o, tries)
					}
				}
				e.signal()
			}
		})
	}
	defer workers.Wait()
	defer close(jobs)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		j, wait, ok := e.next(time.Now())
		if ok {
			jobs <- j // next has checked that a worker is free
			continue
		}
		timer.Reset(wait)
		select {
		case <-e.wake:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
}

func (e *endpoint) signal() {
	select {
	case e.wake <- struct{}{}:
	default: // a signal is already pending
	}
}

// next returns the event to send now or, if ok is false, how long to wait.
func (e *endpoint) next(now time.Time) (j job, wait time.Duration, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	const long = time.Hour // a signal will end the wait earlier
	switch {
	case len(e.idle) == 0, e.inFlight >= e.cfg.Workers:
		return j, long, false
	case e.failures > 0 && e.inFlight > 0: // one request probes an unavailable receiver
		return j, long, false
	case now.Before(e.pausedUntil):
		return j, e.pausedUntil.Sub(now), false
	case now.Before(e.idle[0].due):
		return j, e.idle[0].due.Sub(now), false
	}
	q, _ := heap.Pop(&e.idle).(*roomQueue)
	q.inFlight = q.seqs[0]
	e.inFlight++
	return job{key{q.inFlight, q.room}, now}, 0, true
}

// finish records the outcome of an attempt. final reports whether the event is no
// longer pending.
func (e *endpoint) finish(j job, o outcome, now time.Time) (final bool, tries int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.inFlight--
	q := e.rooms[j.key.room]
	if q.failed != j.key.seq {
		q.failed, q.tries = j.key.seq, 0
	}
	if o.kind == rejected || o.kind == unavailable {
		e.failed[o.class]++
		e.lastErr, e.failedAt = o.failure, now
	}
	// A receiver that accepted another event meanwhile is available, so the failure is
	// specific to this event.
	if o.kind == unavailable && e.lastSuccess.After(j.started) {
		o.kind = rejected
	}
	q.due = now
	switch o.kind {
	case delivered:
		e.sent++
		e.lastSuccess, e.failures, e.pausedUntil = now, 0, time.Time{}
		final = true
	case missing:
		final = true
	case rejected:
		q.tries++
		tries = q.tries
		final = tries >= e.cfg.Tries
		if !final {
			q.due = now.Add(max(retry.Backoff(e.cfg.MinWait, e.cfg.MaxWait, q.tries), o.wait))
		}
	case unavailable:
		if !j.started.Before(e.unavailableAt) { // concurrent failures count once
			e.failures++
			e.unavailableAt = now
		}
		if until := now.Add(max(retry.Backoff(e.cfg.MinWait, e.cfg.MaxWait, e.failures), o.wait)); until.After(e.pausedUntil) {
			e.pausedUntil = until
		}
	}
	if final {
		q.remove(j.key.seq)
	}
	q.inFlight = 0
	if len(q.seqs) == 0 {
		delete(e.rooms, q.room)
	} else {
		heap.Push(&e.idle, q)
	}
	return final, tries
}

// add queues events that have been written to disk. They usually go to the end of their
// room's queue, but a replayed event may precede others.
func (e *endpoint) add(keys []key, now time.Time) {
	e.mu.Lock()
	for _, k := range keys {
		q := e.rooms[k.room]
		if q == nil {
			q = &roomQueue{room: k.room, due: now}
			e.rooms[k.room] = q
			heap.Push(&e.idle, q)
		}
		if at, found := slices.BinarySearch(q.seqs, k.seq); !found {
			q.seqs = slices.Insert(q.seqs, at, k.seq)
		}
	}
	e.mu.Unlock()
	e.signal()
}

// drop removes events that are no longer pending on disk. An event in flight is removed
// when its request ends.
func (e *endpoint) drop(keys []key) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, k := range keys {
		q := e.rooms[k.room]
		if q == nil || q.inFlight == k.seq {
			continue
		}
		q.remove(k.seq)
		if len(q.seqs) == 0 && q.inFlight == 0 {
			heap.Remove(&e.idle, q.index)
			delete(e.rooms, k.room)
		}
	}
}

// resume cancels all retry delays, once the receiver is known to be available.
func (e *endpoint) resume(now time.Time) {
	e.mu.Lock()
	e.failures, e.pausedUntil = 0, time.Time{}
	for _, q := range e.idle {
		q.due = now
	}
	heap.Init(&e.idle)
	e.mu.Unlock()
	e.signal()
}

func (q *roomQueue) remove(seq uint64) {
	switch at, found := slices.BinarySearch(q.seqs, seq); {
	case !found:
	case at == 0:
		q.seqs = q.seqs[1:]
	default:
		q.seqs = slices.Delete(q.seqs, at, at+1)
	}
}

// roomHeap is a min-heap of rooms by due time.
type roomHeap []*roomQueue

func (w roomHeap) Len() int           { return len(w) }
func (w roomHeap) Less(i, j int) bool { return w[i].due.Before(w[j].due) }
func (w roomHeap) Swap(i, j int) {
	w[i], w[j] = w[j], w[i]
	w[i].index, w[j].index = i, j
}

// Push implements heap.Interface.
func (w *roomHeap) Push(x any) {
	if q, ok := x.(*roomQueue); ok {
		q.index = len(*w)
		*w = append(*w, q)
	}
}

// Pop implements heap.Interface.
func (w *roomHeap) Pop() any {
	last := len(*w) - 1
	q := (*w)[last]
	(*w)[last] = nil
	*w = (*w)[:last]
	q.index = -1
	return q
}
