package session

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

const (
	// maxSessions is a hard limit. Admission by load refuses sessions much earlier.
	maxSessions = 50_000
	// endedRetention is how long an ended session is remembered, so that DELETE is
	// idempotent.
	endedRetention = time.Minute
	// closeTimeout limits how long Close waits for sessions before it closes the
	// socket.
	closeTimeout = 1300 * time.Millisecond
	// A publisher that has not connected within staleAfter is stale. One address may
	// have maxStalePerAddr stale publishers.
	staleAfter      = 10 * time.Second
	maxStalePerAddr = 4
	// expireBatch is how many ended sessions are expired at a time.
	expireBatch = 64
)

// Table holds the sessions of this node and the media socket that they share. It runs
// the socket's read loop, the sweeper, and one goroutine for each handshake, late alert
// and ending session. Close waits for all of them.
type Table struct {
	cfg            Config
	log            *slog.Logger
	mux            *mux.Mux
	tcp            *mux.TCPServer
	plane          *egress.Plane
	publisherGroup *transport.PublisherGroup
	viewerGroup    *transport.ViewerGroup
	candidates     atomic.Pointer[[]netip.AddrPort] // the slice is never modified

	staleAge, deleteTimeout, proposalTimeout time.Duration // constants that tests change

	dataHandler  atomic.Pointer[DataHandler]
	admission    admission
	wg           sync.WaitGroup
	reading      sync.Once // starts the read loop
	quit         chan struct{}
	problemLogs  *rate.Limiter // limits log lines about session problems
	changeEvents *rate.Limiter // limits Changed events

	mu       sync.Mutex // guards the fields below; only Session.mu is taken under it
	closing  bool
	sessions map[string]*Session
	wheel    wheel               // its step and number of slots never change
	ending   map[string]*Session // sessions that have ended but not yet finished
	ended    map[string]endedSession
	order    []string // the keys of ended, oldest first
	causes   map[Role]map[diagnosis.Cause]uint64
	// publishers is the subset of sessions that publish, which is usually small.
	publishers map[*Session]struct{}
}

// NewTable opens the media socket and starts the Table's goroutines.
func NewTable(cfg Config, log *slog.Logger) (*Table, error) {
	cfg.ConnectTimeout = cmp.Or(cfg.ConnectTimeout, 40*time.Second)
	cfg.ConsentTimeout = cmp.Or(cfg.ConsentTimeout, 30*time.Second)
	cert, fingerprint, err := transport.NewCertificate()
	if err != nil {
		return nil, err
	}
	m, err := mux.Listen(cfg.Env, cfg.Media, log)
	if err != nil {
		return nil, err
	}
	t := &Table{
		cfg: cfg, log: log, mux: m, tcp: mux.NewTCPServer(m),
		proposalTimeout: proposalTimeout,
		staleAge:        staleAfter,
		deleteTimeout:   deleteTimeout,
		quit:            make(chan struct{}),
		sessions:        make(map[string]*Session),
		ending:          make(map[string]*Session),
		ended:           make(map[string]endedSession),
		publishers:      make(map[*Session]struct{}),
		problemLogs:     newProblemLogLimiter(),
		changeEvents:    newChangeLimiter(),
		causes:          map[Role]map[diagnosis.Cause]uint64{RolePublisher: {}, RoleViewer: {}},
	}
	t.admission.init()
	candidates, err := mux.Candidates(m.Addr(), cfg.Candidates)
	if err != nil {
		return nil, errors.Join(err, m.Abandon())
	}
	t.candidates.Store(&candidates)
	shared := transport.Config{
		Mux: m, Certificate: cert, Fingerprint: fingerprint, Candidates: t.sharedCandidates, TCP: cfg.TCP, Log: log,
		ConnectTimeout: cfg.ConnectTimeout, ConsentTimeout: cfg.ConsentTimeout,
	}
	t.publisherGroup, err = transport.NewPublisherGroup(shared)
	if err != nil {
		return nil, errors.Join(err, m.Abandon())
	}
	t.plane = egress.NewPlane(log, m.Writers()...)
	if cfg.NoRedundancy {
		t.plane.LimitRedundancy(0)
	}
	t.viewerGroup = transport.NewViewerGroup(shared, t.plane)
	every := min(cfg.ConnectTimeout, cfg.ConsentTimeout, t.viewerGroup.HandshakeTimeout) / 8
	t.wheel = newWheel(max(slotTime, min(every, time.Second)))
	if cfg.Secret != nil {
		m.SetSecret(cfg.Secret)
	}
	if !cfg.Paused {
		t.Start()
	}
	t.wg.Go(t.sweep)
	return t, nil
}

// Start begins to read the media socket of a Table with Config.Paused. Later calls do nothing.
func (t *Table) Start() { t.reading.Do(func() { t.wg.Go(t.mux.Run) }) }

// ConsentTimeout returns the silence that ends a session.
func (t *Table) ConsentTimeout() time.Duration { return t.cfg.ConsentTimeout }

// MediaAddr returns the address of the media socket.
func (t *Table) MediaAddr() netip.AddrPort { return t.mux.Addr() }

// Candidates returns the addresses that answers advertise.
func (t *Table) Candidates() []netip.AddrPort { return slices.Clone(t.sharedCandidates()) }

// sharedCandidates is like Candidates, but the caller must not modify the result.
func (t *Table) sharedCandidates() []netip.AddrPort { return *t.candidates.Load() }

// SetCandidates replaces Config.Candidates for later answers and ICE restarts. Existing sessions continue.
func (t *Table) SetCandidates(list []netip.AddrPort) {
	t.candidates.Store(new(mux.WithPort(list, t.mux.Addr().Port())))
}

// OpenPublisher answers a publisher's offer and opens its session. It returns an
// *OfferError for an unacceptable offer, ErrClosed if the Table is closing and
// ErrTooMany if it is full. The Closed callback may run before OpenPublisher returns.
func (t *Table) OpenPublisher(o *negotiate.Offer, setup PublisherSetup) (*Session, error) {
	t.evictStalePublisher(setup.Remote)
	offer := new(*o) // the caller's stays unchanged
	if !t.cfg.Simulcast {
		offer = offer.WithoutSimulcast()
	}
	s := t.newSession(setup.ID, RolePublisher, setup.Labels, setup.Closed)
	data := t.acceptData(s, offer, setup.Remote)
	params := s.publisherParams(offer, setup, t.cfg.Simulcast)
	params.Data = data
	tr, answer, err := t.publisherGroup.Open(offer, params)
	if err != nil {
		return nil, err
	}
	return s, t.add(s, tr, answer)
}

// OpenViewer answers a viewer's offer and opens its session. It returns the same errors
// as OpenPublisher. The Closed callback may run before OpenViewer returns.
func (t *Table) OpenViewer(o *negotiate.Offer, setup ViewerSetup) (*Session, error) {
	offer := new(*o) // the caller's stays unchanged
	s := t.newSession(setup.ID, RoleViewer, setup.Labels, setup.Closed)
	data := t.acceptData(s, offer, setup.Remote)
	s.setRemoteDescription(offer)
	s.from, s.near, s.diagnose = setup.Remote, setup.Near, setup.Diagnose
	if !t.cfg.NoRedundancy {
		offer.AcceptFEC()
	}
	config := t.viewerGroup.NewAnswerConfig(s.peer(), setup.Prefer)
	answer, sections, active, err := offer.AnswerViewer(config)
	if err != nil {
		return nil, err
	}
	return s, t.add(s, t.openViewer(s, offer, config, sections, active, setup.Connected, data), answer)
}

// add registers a session. On error it closes the transport.
func (t *Table) add(s *Session, tr mediaTransport, answer []byte) error {
	s.transport, s.answer = tr, answer
	s.events.mu.Lock() // makes Joined the first event
	defer s.events.mu.Unlock()
	t.mu.Lock()
	var err error
	switch {
	case t.closing:
		err = ErrClosed
	case len(t.sessions) >= maxSessions:
		err = ErrTooMany
	case !s.markConnecting():
		err = ErrNotFound // the transport has already ended the session
	default:
		t.sessions[s.id] = s
		t.wheel.add(s)
		if s.role == RolePublisher {
			t.publishers[s] = struct{}{}
		}
	}
	t.mu.Unlock()
	if err != nil {
		tr.Close()
		return err
	}
	s.emitJoined()
	return nil
}

// remove unregisters a session and runs finish on a goroutine of the Table. It reports
// false, and does nothing, if the session is not registered.
func (t *Table) remove(s *Session, c diagnosis.Cause, finish func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sessions[s.id] != s {
		return false
	}
	delete(t.sessions, s.id)
	delete(t.publishers, s)
	t.wheel.remove(s)
	t.ended[s.id] = s.endedRecord(c)
	t.order = append(t.order, s.id)
	t.causes[s.role][c]++
	t.ending[s.id] = s
	t.wg.Go(finish)
	return true
}

// finished is the last step of ending a session. It closes s.done.
func (t *Table) finished(s *Session) {
	t.mu.Lock()
	delete(t.ending, s.id)
	t.mu.Unlock()
	close(s.done)
}

// Find returns the active session with this ID ("node.secret"), or ErrNotFound.
func (t *Table) Find(id string) (*Session, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.sessions[id]; s != nil {
		return s, nil
	}
	return nil, ErrNotFound
}

// findEnding returns the session with this ID if it has ended but not yet finished, and
// nil otherwise.
func (t *Table) findEnding(id string) *Session {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ending[id]
}

// Ended reports whether the session with this ID ended within the last minute.
func (t *Table) Ended(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, ok := t.ended[id]
	return ok && time.Since(e.at) < endedRetention
}

// List returns all active sessions.
func (t *Table) List() []*Session {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := make([]*Session, 0, len(t.sessions))
	for _, s := range t.sessions {
		l = append(l, s)
	}
	return l
}

// evictStalePublisher ends the oldest stale publisher of an address that has reached
// maxStalePerAddr. Loopback is exempt.
func (t *Table) evictStalePublisher(from netip.Addr) {
	if !from.IsValid() || from.Unmap().IsLoopback() {
		return
	}
	var stale []*Session
	t.mu.Lock()
	for s := range t.publishers {
		if s.from == from && !s.isLive() && time.Since(s.since) > t.staleAge {
			stale = append(stale, s)
		}
	}
	t.mu.Unlock()
	if len(stale) < maxStalePerAddr {
		return
	}
	slices.MinFunc(stale, func(a, b *Session) int { return a.since.Compare(b.since) }).end(diagnosis.CauseNoICE)
}

// Close ends all sessions, with close_notify unless they are to be suspended, and closes the
// socket. It waits up to 1.3 s for the sessions' Closed callbacks before closing the socket,
// but returns only when all goroutines have ended.
func (t *Table) Close() error {
	t.mu.Lock()
	alreadyClosing := t.closing
	t.closing = true
	t.mu.Unlock()
	if alreadyClosing {
		t.wait()
		return nil
	}
	limit := time.NewTimer(closeTimeout)
	defer limit.Stop()
	t.Start()
	for _, s := range slices.DeleteFunc(t.List(), (*Session).awaitsSuspension) {
		s.end(diagnosis.CauseDrained)
	}
	t.mu.Lock()
	ending := slices.Collect(maps.Values(t.ending))
	t.mu.Unlock()
wait:
	for _, s := range ending {
		select {
		case <-s.done:
		case <-limit.C:
			t.log.Warn("sessions slow to end")
			break wait
		}
	}
	err := t.plane.Close() // before the socket it writes to
	close(t.quit)
	t.tcp.Close()
	// The suspended sessions end after the socket. They then send nothing, and have got all
	// datagrams that the next process will not.
	err = errors.Join(err, t.mux.CloseSocket())
	suspended := t.List()
	for _, s := range suspended {
		s.suspend()
	}
	for _, s := range suspended {
		<-s.done
	}
	err = errors.Join(err, t.mux.Close(), t.publisherGroup.Close())
	t.wait()
	if err != nil {
		return fmt.Errorf("session: close: %w", err)
	}
	return nil
}

// wait waits for all goroutines. The Table's own come first, because they start the viewers'.
func (t *Table) wait() {
	t.wg.Wait()
	t.viewerGroup.Wait()
}
