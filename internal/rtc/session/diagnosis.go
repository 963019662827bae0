package session

import (
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// The rate (per second) and burst of log lines about session problems. Without a limit,
// a publisher that stops sending to ten thousand viewers would cause ten thousand
// lines.
const (
	problemLogRate  = 2
	problemLogBurst = 40
)

func newProblemLogLimiter() *rate.Limiter { return rate.NewLimiter(problemLogRate, problemLogBurst) }

// poll diagnoses an active session and reports any change. The sweeper calls it about
// once a second.
func (s *Session) poll(now time.Time) {
	s.updateProblem(now)
	s.emitChanged(now)
	s.emitTransport(now)
}

// updateProblem determines the session's current problem. It logs the first occurrence
// of each cause and the first recovery from it.
func (s *Session) updateProblem(now time.Time) {
	c := s.transport.Diagnose(now)
	if c == "" && s.diagnose != nil && s.isLive() {
		c = s.transport.Refine(s.diagnose(now), now)
		if s.t.isOverloaded() && s.isExplainedByOverload(c) {
			c = diagnosis.CauseNodeOverloaded
		}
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
			s.logged = make(map[diagnosis.Cause]uint8, 1)
		}
		s.logged[subject]++
	}
	s.mu.Unlock()
	if shouldLog {
		s.logProblem(subject, c != "")
	}
}

func (t *Table) isOverloaded() bool { return t.cfg.Overloaded != nil && t.cfg.Overloaded() }

// isExplainedByOverload reports whether an overload of the node replaces a cause. Viewers without a
// cause get it only from Info, because their events would add to the load.
func (s *Session) isExplainedByOverload(c diagnosis.Cause) bool {
	return c == diagnosis.CauseGaps || c == diagnosis.CauseTooSlow || c == diagnosis.CauseLossy || c == "" && s.role == RolePublisher
}

// logProblem logs that a problem has appeared or cleared.
func (s *Session) logProblem(c diagnosis.Cause, appeared bool) {
	log, message := s.t.log.Info, "session recovered"
	if appeared {
		message = "session has a problem"
	}
	if !s.t.problemLogs.Allow() {
		log = s.t.log.Debug
	}
	log(message, "session", s.publicID, "role", string(s.role), "room", s.labels.Room,
		"publication", s.labels.Publication, "cause", string(c))
}

// statusLocked returns the state and cause to report. The caller holds s.mu.
func (s *Session) statusLocked() (state string, c diagnosis.Cause) {
	if s.state == stateEnded {
		return s.state.String(), s.cause
	}
	if s.state == stateLive && s.problem.IsSilent() {
		return "silent", s.problem
	}
	return s.state.String(), s.problem
}
