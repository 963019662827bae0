package presence

import (
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// maxQueue limits the events that wait for one client. Beyond it the stream ends, and
// the client gets the current state when it reconnects.
const maxQueue = 256

// Event is an encoded message for a stream.
type Event struct {
	Type events.Type
	JSON []byte
	Room string // if set, the event is withheld from streams that are barred from this room
}

// NewEvent encodes an event. data must be encodable as JSON.
func NewEvent(t events.Type, data any) Event {
	text, _ := json.Marshal(struct { //nolint:errchkjson // see above
		Type events.Type `json:"type"`
		Time events.Time `json:"time"`
		Data any         `json:"data"`
	}{t, events.Time(time.Now()), data})
	return Event{Type: t, JSON: text}
}

// Stream is the event queue of one device.
type Stream struct {
	// IsBarred reports whether the device may not learn of a room. It may be nil. Set it before Serve.
	IsBarred func(room string) bool

	hub      *Hub
	identity string
	watch    []string
	wake     chan struct{} // capacity 1; signals a change of the fields below

	mu         sync.Mutex // guards the fields below
	queue      []Event
	overflowed bool
}

// Prepend puts the events that describe the initial state before all others.
func (s *Stream) Prepend(first ...Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = slices.Concat(first, s.queue)
	signal(s.wake)
}

// push queues an event. It returns true for the first one that does not fit.
func (s *Stream) push(e Event) (overflowed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.overflowed:
		return false
	case len(s.queue) >= maxQueue:
		s.queue, s.overflowed = nil, true
	default:
		s.queue = append(s.queue, e)
	}
	signal(s.wake)
	return s.overflowed
}

// Take returns the queued events without blocking, or false if events were lost.
func (s *Stream) Take() (queued []Event, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	queued, s.queue = s.queue, nil
	return queued, !s.overflowed
}

// Close releases the stream. It may be called more than once.
func (s *Stream) Close() { s.hub.remove(s) }

func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
