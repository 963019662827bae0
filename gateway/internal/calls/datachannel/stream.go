package datachannel

import (
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

const (
	// moveWait is how long a new owner's messages are held back in case the room's log is
	// still on its way there.
	moveWait = 2 * time.Second
	// maxHeldBytes ends that wait early, so that the held messages fit into the feed.
	maxHeldBytes = maxBytes / 2
)

// logStream passes on the batches of one stream from a room's owner.
//
// A new owner starts a log of its own if it is used before the moved log arrives. It then
// appends its messages to the moved log and ends the stream. Batches of an unknown log are
// therefore held back: the next stream delivers their messages once and in order. If the
// stream stays open, the previous log is lost and they are released.
type logStream struct {
	add func(events.MessageBatch)

	mu        sync.Mutex // guards the fields below, and orders the calls of add
	lastID    string     // of the last batch that was passed on
	ended     bool
	held      []events.MessageBatch
	heldBytes int
	heldUntil time.Time
	timer     *time.Timer // set once a message is held
}

func (s *logStream) receive(b events.MessageBatch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b.Fresh && s.lastID != "" {
		s.heldUntil = time.Now().Add(moveWait)
	}
	s.held = append(s.held, b)
	for _, text := range b.Messages {
		s.heldBytes += len(text)
	}
	switch wait := time.Until(s.heldUntil); {
	case wait <= 0 || b.Ended || s.heldBytes > maxHeldBytes:
		s.release()
	case s.timer == nil && len(b.Messages) > 0:
		s.timer = time.AfterFunc(wait, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.release()
		})
	}
}

// release passes on the held batches. The caller holds s.mu.
func (s *logStream) release() {
	for _, b := range s.held {
		s.lastID, s.ended = b.LastID, b.Ended
		s.add(b)
	}
	s.held, s.heldBytes, s.heldUntil = nil, 0, time.Time{}
}

// close discards the held batches. It returns the ID with which the next stream resumes,
// and whether the log has ended.
func (s *logStream) close() (lastID string, ended bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer != nil {
		s.timer.Stop()
	}
	s.held = nil
	return s.lastID, s.ended
}
