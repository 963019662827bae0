package session

import (
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// endedSession is the record of a recently ended session.
type endedSession struct {
	at   time.Time
	info Info
}

// endedRecord returns the record of a session that has just ended. The caller holds the
// Table's lock.
func (s *Session) endedRecord(c diagnosis.Cause) endedSession {
	s.mu.Lock()
	profile := s.profile
	s.mu.Unlock()
	return endedSession{time.Now(), Info{
		ID: s.publicID, Role: s.role, Labels: s.labels, State: stateEnded.String(), Cause: c, Since: s.since, Profile: profile,
	}}
}

// noteTransport completes the record of an ended session. endedRecord cannot ask the
// transport, which may be the caller that ends the session.
func (t *Table) noteTransport(id, transport string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e, ok := t.ended[id]; ok {
		e.info.Transport = transport
		t.ended[id] = e
	}
}

// Status returns a snapshot of the session with this ID. It also works for a minute
// after the session has ended, and then includes the cause. It returns ErrNotFound for
// any other ID.
func (t *Table) Status(id string) (Info, error) {
	if s, err := t.Find(id); err == nil {
		return s.Info(), nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if e, ok := t.ended[id]; ok && time.Since(e.at) < endedRetention {
		return e.info, nil
	}
	return Info{}, ErrNotFound
}

// ListEnded returns the sessions that ended within the last minute.
func (t *Table) ListEnded() []Info {
	t.mu.Lock()
	defer t.mu.Unlock()
	var l []Info
	for _, e := range t.ended {
		if time.Since(e.at) < endedRetention {
			l = append(l, e.info)
		}
	}
	return l
}
