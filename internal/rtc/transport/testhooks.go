package transport

import (
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// The hooks in this file exist for the tests of package session, which drive transports
// through a real Table and cannot see an export_test.go of this package.

// SetHandshakeLimits changes the number of concurrent handshakes and the age at which one
// may be evicted. Zero keeps a value. It must be called before the first viewer is opened.
func SetHandshakeLimits(g *ViewerGroup, slots int, evictAfter time.Duration) {
	if slots > 0 {
		g.limiter = newHandshakeLimiter(slots)
	}
	if evictAfter > 0 {
		g.limiter.evictAfter = evictAfter
	}
}

// ViewerState is a snapshot of a viewer's internal state.
type ViewerState struct {
	Phase          string
	Addresses      int  // bound source addresses
	Repeats        int  // retransmissions of the last flight
	FlightReleased bool // the viewer has the keys, and the last flight has been discarded
}

// InspectViewer returns the state of v.
func InspectViewer(v *Viewer) ViewerState {
	v.mu.Lock()
	defer v.mu.Unlock()
	return ViewerState{
		Phase:     [...]string{"idle", "waiting", "handshaking", "dropping", "dropped", "closed"}[v.phase],
		Addresses: len(v.addrs), Repeats: v.repeats, FlightReleased: v.hasKeys.Load() && v.flight == nil,
	}
}

// SkipHandshake makes Sweep and Diagnose treat v as connected.
func SkipHandshake(v *Viewer) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.phase = phaseDropped
}

// InspectPublisher returns when the last datagram from p arrived, and the cause that would
// be reported if no valid check had.
func InspectPublisher(p *Publisher) (lastReceived time.Time, noICE diagnosis.Cause) {
	return p.route.LastReceived(), p.attempt().noICECause(p.diag, time.Now())
}
