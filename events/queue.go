package events

import "sync"

// queue passes events to the sink in the order in which they were added, without
// holding any log's lock.
type queue struct {
	hook func(Event)

	mu       sync.Mutex // guards the fields below
	waiting  []Event
	draining bool
}

// put queues an event. The caller holds a log's mutex.
func (q *queue) put(e Event) {
	if q.hook == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, e)
}

// drain passes the queued events to the sink. The caller must hold no locks. Only one
// caller drains at a time, which preserves the order.
func (q *queue) drain() {
	if q.hook == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.draining {
		return
	}
	q.draining = true
	for len(q.waiting) > 0 {
		batch := q.waiting
		q.waiting = nil
		q.mu.Unlock()
		for _, e := range batch {
			q.hook(e)
		}
		q.mu.Lock()
	}
	q.draining = false
}
