package sfu

import (
	"runtime"
	"sync"
	"time"
)

// EventType is the type of an Event. The values match the control API.
type EventType string

// Event types.
const (
	PublicationStarted EventType = "publication.started" // first media of a claim
	PublicationStopped EventType = "publication.stopped" // its claim ended or was replaced
	PublicationMuted   EventType = "publication.muted"   // Muted holds the new state
	ProgramChanged     EventType = "program.changed"     // Publication is the new program, or "" for none
	LayerChanged       EventType = "layer.changed"       // a viewer's layer changed or paused; at most once per second
	RoomEnded          EventType = "room.ended"          // the room was deleted
	// RoomLeft means that an implicit room was removed because it was empty. The next
	// publisher or follower creates a new one.
	RoomLeft EventType = "room.left"
)

// Event describes a change in a room.
type Event struct {
	Type        EventType
	Time        time.Time
	Room        string
	Publication string
	Session     string // the publisher's, if any; for LayerChanged, the viewer's
	Identity    string // from the publisher's ClaimConfig
	Name        string // from the publisher's ClaimConfig
	Muted       Muted  // the publication's mute state
	Relayed     bool   // the publisher is on another node, which emits the same event

	// Set only for LayerChanged.
	Before Layer
	Reception
}

// eventQueue runs callbacks in order, after the code that queued them has released its
// locks. It has no goroutine of its own: callers drain it, or spawn a goroutine to do
// so if they cannot wait.
type eventQueue struct {
	hook func(Event)

	mu       sync.Mutex // guards the fields below
	pending  []func()
	draining bool
}

// put queues e for the hook. The caller may hold locks.
func (q *eventQueue) put(e Event) {
	if q.hook != nil {
		q.call(func() { q.hook(e) })
	}
}

// call queues f, which must not block. The caller may hold locks.
func (q *eventQueue) call(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending = append(q.pending, f)
}

// idle reports whether the queue is empty or already being drained.
func (q *eventQueue) idle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.draining || len(q.pending) == 0
}

// drainBatch is the number of callbacks that drain runs before it yields the processor
// to goroutines that have packets to send.
const drainBatch = 32

// drain runs the queued callbacks. The caller must hold no locks. To preserve order,
// only one caller drains at a time and the others return immediately.
func (q *eventQueue) drain() {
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
		for i, f := range batch {
			f()
			if i%drainBatch == drainBatch-1 {
				runtime.Gosched()
			}
		}
		q.mu.Lock()
	}
	q.draining = false
}
