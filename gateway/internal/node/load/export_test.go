package load

import "time"

// Admit admits a session, or returns the reason for refusing it. After an admission the
// caller must call done once the offer is answered or has failed. From then on the
// session is counted through Source.Census.
func (m *Monitor) Admit(role Role) (done func(), reason Reason) {
	m.wake()
	now := time.Now()
	m.mu.Lock()
	reason, changed := m.controller.admit(role, m.request(now))
	if reason == ReasonNone {
		m.pending[role]++
	}
	m.mu.Unlock()
	return m.report(role, reason, changed), reason
}
