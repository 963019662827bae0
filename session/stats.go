package session

import (
	"maps"
	"sync/atomic"

	"github.com/sluicemedia/sluice/egress"
)

// handshakeCounters count viewers' DTLS handshakes.
type handshakeCounters struct{ started, done, failed atomic.Uint64 }

// Stats holds a Table's cumulative counters and current gauges.
type Stats struct {
	Sessions   map[Role]map[string]int   // active sessions by state
	Troubled   map[Role]map[Cause]int    // active sessions by current problem
	Ended      map[Role]map[Cause]uint64 // ended sessions by cause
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
		Egress:   t.plane.Stats(),
		Sessions: map[Role]map[string]int{RolePublisher: {}, RoleViewer: {}},
		Troubled: map[Role]map[Cause]int{RolePublisher: {}, RoleViewer: {}},
		Ended:    map[Role]map[Cause]uint64{RolePublisher: {}, RoleViewer: {}},
		Handshakes: HandshakeStats{
			Started: t.handshakes.started.Load(), Done: t.handshakes.done.Load(),
			Failed: t.handshakes.failed.Load(),
		},
		Checks: make(map[string]uint64, numCheckResults),
		Drops:  make(map[string]uint64, numDropReasons),
	}
	st.Handshakes.UnderWay, st.Handshakes.Waiting = t.lobby.counts()
	for v, name := range [numCheckResults]string{
		CheckAccepted: "accepted", CheckNominated: "nominated", CheckIntegrity: "integrity",
		CheckMalformed: "malformed", CheckRoleConflict: "role_conflict", CheckUnknown: "unknown_attribute",
	} {
		st.Checks[name] = t.mux.Counters.Checks[v].Load()
	}
	for d, name := range [numDropReasons]string{
		DropUnknownUfrag: "unknown_ufrag", dropUnknownAddress: "unknown_address", dropMalformed: "malformed_stun",
		dropKind: "unknown_protocol", DropQueue: "queue_full", DropMedia: "media_from_viewer",
		DropRTCP: "rtcp_refused", DropDTLS: "dtls_refused", DropClientHello: "too_many_handshakes",
	} {
		st.Drops[name] = t.mux.Counters.Drops[d].Load()
	}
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
