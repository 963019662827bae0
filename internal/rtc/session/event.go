package session

import (
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// EventType is the kind of an Event.
type EventType uint8

// The event types.
const (
	Joined  EventType = iota + 1 // the session exists; its 201 response has not been written yet
	Changed                      // State or Cause differs from the previous event
	Left                         // the session has ended, for the reason in Cause
)

// Event describes a change in the lifecycle of a session.
type Event struct {
	Type    EventType
	Time    time.Time
	Session string // see PublicID
	Role    Role
	Labels  Labels
	State   string          // see Info.State
	Cause   diagnosis.Cause // see Info.Cause
	// For Changed, the state and cause of the previous event.
	StateBefore string
	CauseBefore diagnosis.Cause
	// Close ends the session and returns immediately.
	Close func(diagnosis.Cause)
	// Connected reports whether the session is connected at the time of the call.
	Connected func() bool
	// Usage returns the session's usage at the time of the call. After Left it is final.
	Usage func() Usage
}

const (
	// changeInterval is the minimum time between two Changed events of a session. It
	// hides brief changes.
	changeInterval = time.Second
	// changeRate limits the Changed events per second of all sessions together, so that
	// a publisher that stops sending to ten thousand viewers does not stall the
	// sweeper. A deferred change is reported on the next sweep, with the state at that
	// time.
	changeRate, changeBurst = 1000, 2000
)

func newChangeLimiter() *rate.Limiter { return rate.NewLimiter(changeRate, changeBurst) }

// eventState is the last state of a session that was reported to Config.OnEvent. Its
// lock is held during the call to keep the session's events in order. Only code that
// emits an event waits for that lock.
type eventState struct {
	mu    sync.Mutex // guards the fields below; taken before the Table's lock
	state string     // "" before Joined and after Left
	cause diagnosis.Cause
	at    time.Time // time of the last Changed event

	transport string // the first one, or the last that was reported to Config.OnTransport
}

// emit calls Config.OnEvent. The caller holds s.events.mu.
func (s *Session) emit(kind EventType, now time.Time, state string, c diagnosis.Cause) {
	s.t.cfg.OnEvent(Event{
		Type: kind, Time: now, Session: s.publicID, Role: s.role, Labels: s.labels, State: state, Cause: c, Close: s.Close,
		StateBefore: s.events.state, CauseBefore: s.events.cause, Connected: s.isLive, Usage: s.usage,
	})
}

// emitJoined emits the first event of a session. The caller has held s.events.mu since
// before the session was added to the Table.
func (s *Session) emitJoined() {
	if s.t.cfg.OnEvent == nil {
		return
	}
	s.events.state = stateConnecting.String()
	s.emit(Joined, s.opened, s.events.state, "")
}

// emitChanged emits a Changed event if the state or cause differs from the last event.
// The sweeper calls it periodically, which retries rate-limited changes.
func (s *Session) emitChanged(now time.Time) {
	if s.t.cfg.OnEvent == nil {
		return
	}
	s.events.mu.Lock()
	defer s.events.mu.Unlock()
	state, cause := s.currentStatus()
	switch {
	case s.events.state == "", state == stateEnded.String(): // emitLeft reports the end
	case state == s.events.state && cause == s.events.cause:
	case now.Sub(s.events.at) < changeInterval, !s.t.changeEvents.AllowN(now, 1):
	default:
		s.emit(Changed, now, state, cause)
		s.events.state, s.events.cause, s.events.at = state, cause, now
	}
}

// emitLeft emits the last event of a session.
func (s *Session) emitLeft(c diagnosis.Cause) {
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
