package session

import (
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// EventType says what happened to a session.
type EventType uint8

// What a Table tells of.
const (
	Joined  EventType = iota + 1 // the session is there, and its 201 has not been written yet
	Changed                      // State or Cause are others than it told before
	Left                         // it has ended, and Cause says why
)

// Event is something that happened to a session.
type Event struct {
	Type    EventType
	Time    time.Time
	Session string // see PublicID
	Role    Role
	Labels  Labels
	State   string // as Info's
	Cause   Cause  // as Info's
	// Of Changed: what was told last.
	StateBefore string
	CauseBefore Cause
	// Close ends the session, and returns at once.
	Close func(Cause)
	// Connected reports whether the session is connected at the time of the call.
	Connected func() bool
}

const (
	// changeInterval is how far apart two changes of a session are told: one
	// that comes and goes at once is no news.
	changeInterval = time.Second
	// changeRate bounds those of all sessions together. What has to wait is told
	// a turn of the wheel later, as it is then: a publisher who falls silent
	// before ten thousand viewers must not hold the sweeper up.
	changeRate, changeBurst = 1000, 2000
)

func newChangeLimiter() *rate.Limiter { return rate.NewLimiter(changeRate, changeBurst) }

// eventState is what Config.OnEvent knows of a session. The lock is held while the
// hook is called, so that the calls for one session are in order; nothing that
// happens to sessions waits for it but what has to be told.
type eventState struct {
	mu    sync.Mutex // guards the fields below; taken before the Table's lock
	state string     // "": it was not told that the session joined, or that it left
	cause Cause
	at    time.Time // of the last change
}

// emit calls the hook. s.telling.mu is held.
func (s *Session) emit(kind EventType, now time.Time, state string, c Cause) {
	s.t.cfg.OnEvent(Event{
		Type: kind, Time: now, Session: s.publicID, Role: s.role, Labels: s.labels, State: state, Cause: c, Close: s.Close,
		StateBefore: s.events.state, CauseBefore: s.events.cause, Connected: s.isConnected,
	})
}

func (s *Session) isConnected() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state == stateLive
}

// emitJoined is told of every session that is known, before anything else.
// s.telling.mu is held since before anybody could know it.
func (s *Session) emitJoined() {
	if s.t.cfg.OnEvent == nil {
		return
	}
	s.events.state = stateConnecting.String()
	s.emit(Joined, s.since, s.events.state, "")
}

// emitChanged tells of a state or cause that is news. The sweeper calls it: what
// is put off now it looks at again.
func (s *Session) emitChanged(now time.Time) {
	if s.t.cfg.OnEvent == nil {
		return
	}
	s.events.mu.Lock()
	defer s.events.mu.Unlock()
	state, cause := s.currentStatus()
	switch {
	case s.events.state == "", state == stateEnded.String(): // the end is told by itself
	case state == s.events.state && cause == s.events.cause:
	case now.Sub(s.events.at) < changeInterval, !s.t.changeEvents.AllowN(now, 1):
	default:
		s.emit(Changed, now, state, cause)
		s.events.state, s.events.cause, s.events.at = state, cause, now
	}
}

// emitLeft is the last that is told of a session.
func (s *Session) emitLeft(c Cause) {
	if s.t.cfg.OnEvent == nil {
		return
	}
	s.events.mu.Lock()
	defer s.events.mu.Unlock()
	if s.events.state == "" {
		return
	}
	s.events.state = ""
	s.emit(Left, time.Now(), stateEnded.String(), c)
}
