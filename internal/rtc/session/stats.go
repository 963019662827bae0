package session

import (
	"maps"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

// Stats holds a Table's cumulative counters and current gauges.
type Stats struct {
	Sessions   map[Role]map[string]int             // active sessions by state
	Troubled   map[Role]map[diagnosis.Cause]int    // active sessions by current problem
	Ended      map[Role]map[diagnosis.Cause]uint64 // ended sessions by cause
	Handshakes HandshakeStats
	Checks     map[string]uint64 // viewers' connectivity checks by result
	Drops      map[string]uint64 // dropped datagrams by reason
	Egress     egress.PlaneStats // traffic sent to viewers
}

// HandshakeStats counts viewers' DTLS handshakes.
type HandshakeStats struct {
	Started, Done, Failed uint64
	UnderWay, Waiting     int // current values
}

// Stats returns a copy of the counters.
func (t *Table) Stats() Stats {
	st := Stats{
		Egress:     t.plane.Stats(),
		Sessions:   map[Role]map[string]int{RolePublisher: {}, RoleViewer: {}},
		Troubled:   map[Role]map[diagnosis.Cause]int{RolePublisher: {}, RoleViewer: {}},
		Ended:      map[Role]map[diagnosis.Cause]uint64{RolePublisher: {}, RoleViewer: {}},
		Handshakes: HandshakeStats(t.viewerGroup.Stats()),
	}
	st.Checks, st.Drops = t.mux.Counters.Snapshot()
	for _, s := range t.List() {
		state, cause := s.currentStatus()
		st.Sessions[s.role][state]++
		if cause != "" && state != stateEnded.String() {
			st.Troubled[s.role][cause]++
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for role, causes := range t.causes {
		maps.Copy(st.Ended[role], causes)
	}
	return st
}
