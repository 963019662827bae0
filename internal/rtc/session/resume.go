package session

import (
	"net/netip"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// Request is what a publisher has sent to open its session.
type Request struct {
	Offer []byte `json:"offer"`
	Agent string `json:"agent"` // the User-Agent
}

// Saved is what another process needs to continue a publisher's session. It includes the keys, and is
// stored as JSON.
type Saved struct {
	ID        string                   `json:"id"`
	Labels    Labels                   `json:"labels"`
	Request   Request                  `json:"request"`
	Since     time.Time                `json:"since"`
	ETag      string                   `json:"etag"`
	Remote    netip.Addr               `json:"remote"`
	Near      []netip.Addr             `json:"near"`
	Simulcast bool                     `json:"simulcast"` // Config.Simulcast when the session was opened
	Transport transport.PublisherState `json:"transport"`
}

// Resumption describes a publisher's session of an earlier process.
type Resumption struct {
	Saved
	Progress transport.Progress
	Cached   transport.Cached
	Reserve  transport.Reserver
}

func (r *Resumption) ofTransport() transport.Resumption {
	return transport.Resumption{State: r.Transport, Progress: r.Progress, Cached: r.Cached, Reserve: r.Reserve}
}

// Save returns the state of a publisher's session. ok is false unless the session is connected by UDP, and
// the Table has Config.OnPublisherChange.
func (s *Session) Save() (saved Saved, ok bool) {
	p, isPublisher := s.transport.(*transport.Publisher)
	if !isPublisher || !s.isLive() {
		return saved, false
	}
	s.restartMu.Lock() // so that the entity tag belongs to the credentials
	defer s.restartMu.Unlock()
	state, ok := p.State()
	return Saved{
		ID: s.id, Labels: s.labels, Request: s.saving.request, Since: s.since, ETag: s.ETag(), Remote: s.from, Near: s.near,
		Simulcast: s.saving.simulcast, Transport: state,
	}, ok
}

// publisher returns the transport of a session that Save accepts, or that ResumePublisher has opened.
func (s *Session) publisher() *transport.Publisher {
	return s.transport.(*transport.Publisher) //nolint:forcetypeassert // no other session gets here
}

// Progress returns the progress of a session that Save accepts, also after its end.
func (s *Session) Progress() transport.Progress { return s.publisher().Progress() }

// Suspend makes Table.Close end a session that Save accepts without telling the peer. With
// keepsPackets, ReadCache then has a last result.
func (s *Session) Suspend(keepsPackets bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.suspends = true
	s.saving.keepsPackets = keepsPackets
}

// suspend ends the session after the socket has closed.
func (s *Session) suspend() {
	if s.saving.keepsPackets {
		s.publisher().AwaitIdle()
		s.saving.lastUpdates = s.publisher().ReadCache()
	}
	s.end(diagnosis.CauseDrained)
}

// ReadCache returns the changes of the video since the last keyframe, for a session that Save accepts.
// Do not call it between Suspend and the end of Table.Close.
func (s *Session) ReadCache() []transport.CacheUpdate {
	if s.awaitsSuspension() {
		return s.saving.lastUpdates
	}
	return s.publisher().ReadCache()
}

func (s *Session) awaitsSuspension() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.suspends
}

// IsSuspended reports whether the session has ended only in this process; see Suspend.
func (s *Session) IsSuspended() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.suspends && s.cause == diagnosis.CauseDrained
}

// saving holds what only Save and Suspend need.
type saving struct {
	request      Request
	simulcast    bool
	keepsPackets bool
	lastUpdates  []transport.CacheUpdate
}

// publisherParams prepares a new or resumed session for its transport.
func (s *Session) publisherParams(offer *negotiate.Offer, setup PublisherSetup, simulcast bool) transport.PublisherParams {
	s.setRemoteDescription(offer)
	s.from, s.near, s.diagnose = setup.Remote, setup.Near, setup.Diagnose
	params := transport.PublisherParams{Session: transportOwner{s}, Peer: s.peer(), Connected: setup.Connected, Track: setup.Track}
	if s.t.cfg.OnPublisherChange != nil {
		s.saving = &saving{request: setup.Request, simulcast: simulcast}
		params.Changed = s.noteChange
	}
	return params
}

func (s *Session) noteChange() {
	if s.saving != nil {
		s.t.cfg.OnPublisherChange(s)
	}
}

// ResumePublisher opens the session of a publisher of an earlier process, whose offer was o. The caller
// then calls Continue. The errors and callbacks are those of OpenPublisher.
func (t *Table) ResumePublisher(o *negotiate.Offer, setup PublisherSetup, r Resumption) (*Session, error) {
	if !r.Simulcast {
		o = o.WithoutSimulcast()
	}
	s := t.newSession(r.ID, RolePublisher, setup.Labels, setup.Closed)
	params := s.publisherParams(o, setup, r.Simulcast)
	s.since = r.Since
	s.etag = r.ETag
	s.remote = r.Transport.Remote
	tr, err := t.publisherGroup.Resume(o, params, r.ofTransport())
	if err != nil {
		return nil, err
	}
	return s, t.add(s, tr, nil)
}

// Continue connects a session from ResumePublisher, and starts its media.
func (s *Session) Continue() { s.publisher().Continue() }

// EndPublisher sends close_notify to a publisher of an earlier process that is not resumed.
func (t *Table) EndPublisher(r Resumption) error { return t.publisherGroup.End(r.ofTransport()) }
