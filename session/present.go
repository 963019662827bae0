package session

import (
	"time"

	"golang.org/x/time/rate"
)

// Lines of the log about causes that come and go: as many a second, and as
// many at once. A publisher who falls silent before ten thousand viewers is
// one piece of news, not ten thousand.
const (
	problemLogRate  = 2
	problemLogBurst = 40
)

func newProblemLogLimiter() *rate.Limiter { return rate.NewLimiter(problemLogRate, problemLogBurst) }

// poll finds out how a living session is, and tells of it. The sweeper calls it
// about once a second.
func (s *Session) poll(now time.Time) {
	s.updateProblem(now)
	s.emitChanged(now)
}

// updateProblem finds out what is wrong with a living session, if anything.
func (s *Session) updateProblem(now time.Time) {
	c := s.transport.diagnose(now)
	if c == "" && s.diagnose != nil && s.isLive() {
		c = s.diagnose(now)
		c = s.transport.refine(c, now)
	}
	s.mu.Lock()
	before := s.problem
	if before == c || s.state == stateEnded {
		s.mu.Unlock()
		return
	}
	s.problem = c
	subject := before
	if c != "" {
		subject = c
	}
	shouldLog := c != "" && s.logged[subject] == 0 || c == "" && s.logged[subject] == 1
	if shouldLog {
		if s.logged == nil {
			s.logged = make(map[Cause]uint8, 1)
		}
		s.logged[subject]++
	}
	s.mu.Unlock()
	if shouldLog {
		s.logProblem(subject, c != "")
	}
}

// logProblem tells the operator that a cause has come or gone.
func (s *Session) logProblem(c Cause, appeared bool) {
	log, message := s.t.log.Info, "session is well again"
	if appeared {
		message = "session in trouble"
	}
	if !s.t.problemLogs.Allow() {
		log = s.t.log.Debug
	}
	log(message, "session", s.publicID, "role", string(s.role), "room", s.labels.Room,
		"publication", s.labels.Publication, "cause", string(c))
}

// statusLocked is the state and the cause that are shown; s.mu is held.
func (s *Session) statusLocked() (state string, c Cause) {
	if s.state == stateEnded {
		return s.state.String(), s.cause
	}
	if s.state == stateLive && s.problem.silent() {
		return "silent", s.problem
	}
	return s.state.String(), s.problem
}
