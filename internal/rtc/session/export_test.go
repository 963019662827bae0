package session

import (
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/pending"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// MaxRepeats is the limit on retransmissions of the last flight to a viewer.
const MaxRepeats = transport.MaxRepeats

// SetLimits sets the number of concurrent handshakes, their eviction age and the age of a
// stale publisher. Zero keeps a value. Call it before opening a session.
func (t *Table) SetLimits(handshakes int, evictAfter, staleAge time.Duration) {
	transport.SetHandshakeLimits(t.viewerGroup, handshakes, evictAfter)
	if staleAge > 0 {
		t.staleAge = staleAge
	}
}

// SetMaxUnconnected sets how many sessions of a role may be unconnected.
func (t *Table) SetMaxUnconnected(n int64) {
	t.admission.publishers.limit, t.admission.viewers.limit = n, n
}

// SetHandshakeTimeout sets how long a viewer's handshake may take.
func (t *Table) SetHandshakeTimeout(d time.Duration) { t.viewerGroup.HandshakeTimeout = d }

// SetProposalTimeout sets how long the gateway's own offers are valid.
func (t *Table) SetProposalTimeout(d time.Duration) { t.proposalTimeout = d }

// Unconnected counts the viewers that have not connected yet.
func (t *Table) Unconnected() int64 { return t.admission.viewers.unconnected.Load() }

// Sizes returns the sizes of the table and of its mux's maps.
func (t *Table) Sizes() (sessions, ufrags, addresses, pending int) {
	ufrags, addresses, pending = t.mux.Sizes()
	return len(t.List()), ufrags, addresses, pending
}

// viewerState returns the internal state of a viewer, or the zero value for a publisher.
func (s *Session) viewerState() transport.ViewerState {
	if v, ok := s.transport.(*transport.Viewer); ok {
		return transport.InspectViewer(v)
	}
	return transport.ViewerState{}
}

// Phase returns the state of a viewer's DTLS connection.
func (s *Session) Phase() string { return s.viewerState().Phase }

// Proven reports whether the last flight to a viewer is no longer needed.
func (s *Session) Proven() bool { return s.viewerState().FlightReleased }

// Repeats returns how often the last flight was retransmitted to a viewer.
func (s *Session) Repeats() int { return s.viewerState().Repeats }

// Addresses returns the number of a viewer's source addresses.
func (s *Session) Addresses() int { return s.viewerState().Addresses }

// KeepAlive runs a viewer's keepalive check as if it were now.
func (s *Session) KeepAlive(now time.Time) { s.transport.(*transport.Viewer).KeepAlive(now) }

// Sweep sweeps every slot of the wheel once.
func (t *Table) Sweep(now time.Time) {
	for range t.wheel.slots {
		t.sweepSlot(now)
	}
}

// Sweep checks the session's timeouts as if it were now.
func (s *Session) Sweep(now time.Time) { s.transport.Sweep(now) }

// LastReceived returns when the last packet of a publisher arrived.
func (s *Session) LastReceived() time.Time {
	at, _ := transport.InspectPublisher(s.transport.(*transport.Publisher))
	return at
}

// ChecksRefused reports whether a publisher has sent a connectivity check that was refused.
func (s *Session) ChecksRefused() bool {
	_, cause := transport.InspectPublisher(s.transport.(*transport.Publisher))
	return cause == diagnosis.CauseICERefused
}

// Slots returns the number of slots in the wheel.
func (t *Table) Slots() int { return len(t.wheel.slots) }

// PretendConnected makes the sweeper treat a viewer as connected.
func (s *Session) PretendConnected() {
	transport.SkipHandshake(s.transport.(*transport.Viewer))
	s.markLive("")
}

// MaxUnbound is the limit on ICE-TCP connections that belong to no session.
const MaxUnbound = pending.MaxConnections

// MaxAddresses is the limit on a session's addresses, including TCP connections.
const MaxAddresses = mux.MaxAddresses

// SetUnboundTimeout sets how long an ICE-TCP connection may belong to no session.
func (t *Table) SetUnboundTimeout(d time.Duration) { t.tcp.UnboundTimeout = d }

// TCPConns returns the number of ICE-TCP connections.
func (t *Table) TCPConns() int { return t.tcp.Len() }

// PatchAlone returns a function that sends a PATCH to a fake session without a
// transport.
func PatchAlone(o *negotiate.Offer) func(body string) (*httptest.ResponseRecorder, error) {
	return patchAlone(o, fakeTarget{newPatchHandler(o).offered})
}

// PatchSlowly is like PatchAlone but makes restarts slow. The overlaps function counts
// the requests that were evaluated during a restart.
func PatchSlowly(o *negotiate.Offer) (patch func(body string) (*httptest.ResponseRecorder, error), overlaps func() int64) {
	s := &slowTarget{fakeTarget: fakeTarget{newPatchHandler(o).offered}}
	return patchAlone(o, s), s.overlaps.Load
}

type slowTarget struct {
	fakeTarget
	restarting, overlaps atomic.Int64
}

func (s *slowTarget) ETag() string {
	s.overlaps.Add(s.restarting.Load())
	return s.fakeTarget.ETag()
}

func (s *slowTarget) Restart(*negotiate.Fragment) ([]byte, string, error) {
	s.restarting.Add(1)
	defer s.restarting.Add(-1)
	for range 1000 {
		runtime.Gosched() // let other requests run if they can
	}
	return nil, s.fakeTarget.ETag(), nil
}

func patchAlone(o *negotiate.Offer, s patchTarget) func(body string) (*httptest.ResponseRecorder, error) {
	p := newPatchHandler(o)
	return func(body string) (*httptest.ResponseRecorder, error) {
		r := httptest.NewRequest(http.MethodPatch, "/", strings.NewReader(body))
		r.Header.Set("Content-Type", typeFragment)
		r.Header.Set("If-Match", "*")
		w := httptest.NewRecorder()
		return w, p.serve(w, r, s)
	}
}

type fakeTarget struct{ remote negotiate.Credentials }

func (fakeTarget) ETag() string                                        { return `"tag"` }
func (fakeTarget) Restart(*negotiate.Fragment) ([]byte, string, error) { return nil, "", ErrClosed }
func (i fakeTarget) remoteCredentials() negotiate.Credentials          { return i.remote }
