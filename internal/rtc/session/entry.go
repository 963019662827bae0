package session

import (
	"cmp"
	"crypto/rand"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// Session is one WHIP or WHEP session.
type Session struct {
	t            *Table
	id, publicID string // publicID is PublicID(id), for logs and lists
	role         Role
	labels       Labels
	since        time.Time
	opened       time.Time    // in this process; later than since if the session was resumed
	from         netip.Addr   // source of the POST; zero if unknown
	near         []netip.Addr // see PublisherSetup.Near
	// Set by setRemoteDescription, which a proposal calls only once it is answered.
	restartReply negotiate.RestartTemplate
	patches      *patchHandler

	transport mediaTransport // set before the session is added to the Table
	closed    func(diagnosis.Cause)
	saving    *saving                         // nil unless Save can succeed
	diagnose  func(time.Time) diagnosis.Cause // diagnoses the media; may be nil
	done      chan struct{}
	position  wheelPosition // in the Table's wheel; guarded by the Table's lock

	// callbackMu is held while a setup callback runs. It guards callbacksDone, which is
	// set when no more callbacks may run.
	callbackMu    sync.Mutex
	callbacksDone bool

	events eventState

	restartMu sync.Mutex // serializes ICE restarts; taken before mu

	mu      sync.Mutex // guards the fields below
	answer  []byte
	etag    string
	remote  negotiate.Credentials
	reply   []byte // response body of the last ICE restart
	state   state
	cause   diagnosis.Cause           // why the session ended
	problem diagnosis.Cause           // what is currently wrong
	logged  map[diagnosis.Cause]uint8 // 1: the problem was logged; 2: the recovery was logged too
	profile string

	connected time.Time // when the DTLS handshake completed
	restarted time.Time // time of the last ICE restart

	suspends       bool            // see Suspend
	dismissal      diagnosis.Cause // see Dismiss; "" before it
	dismissalTimer *time.Timer     // may be nil
}

type state uint8

const (
	stateNew state = iota
	stateConnecting
	stateLive
	stateEnded
)

func (s state) String() string {
	return [...]string{"connecting", "connecting", "live", "ended"}[s]
}

// newSession creates a session that is not yet in the Table. The caller must call
// setRemoteDescription before the session handles a PATCH.
func (t *Table) newSession(id string, role Role, l Labels, closed func(diagnosis.Cause)) *Session {
	id = cmp.Or(id, t.NewID())
	now := time.Now()
	return &Session{
		t: t, id: id, publicID: PublicID(id),
		role: role, labels: l, since: now, opened: now, closed: closed,
		done: make(chan struct{}), etag: newETag(),
	}
}

// setRemoteDescription keeps the parts of the peer's description that PATCH requests
// need.
func (s *Session) setRemoteDescription(o *negotiate.Offer) {
	s.restartReply, s.patches = o.RestartTemplate(), newPatchHandler(o)
	s.patches.isWHEP = s.role == RoleViewer
	s.patches.lenient = s.t.cfg.LenientPatch
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remote = negotiate.Credentials{UFrag: strings.Clone(o.UFrag), Pwd: strings.Clone(o.Pwd)}
}

// NewID returns a new session ID, for callers that need the ID before they open the
// session. Its secret part has 260 random bits, because the ID is the only protection
// of the session URL.
func (t *Table) NewID() string {
	return t.cfg.Node + "." + strings.ToLower(rand.Text()+rand.Text())
}

// secretLength is the length of the secret part of a session ID.
const secretLength = 52

// IsID reports whether text has the form of a session ID from any node.
func IsID(text string) bool {
	node, secret, _ := strings.Cut(text, ".")
	return node != "" && len(secret) == secretLength && strings.Trim(secret, "abcdefghijklmnopqrstuvwxyz234567") == ""
}

// publicLength is how many characters of the secret a public ID shows: 40 of 260 bits.
const publicLength = 8

// PublicID returns the prefix of a session ID that is safe to show. The full ID grants
// access to the session URL, so logs, lists and events use this prefix.
func PublicID(id string) string {
	node, secret, _ := strings.Cut(id, ".")
	return node + "." + secret[:min(len(secret), publicLength)]
}

// newETag returns an opaque strong entity tag (RFC 9110 section 8.8.3).
func newETag() string { return `"` + strings.ToLower(rand.Text()) + `"` }

// ID returns the session ID, "node.secret", which is the last element of the session
// URL.
func (s *Session) ID() string { return s.id }

// Labels returns the labels that the session was opened with.
func (s *Session) Labels() Labels { return s.labels }

// Answer returns the SDP for the response to the POST. It returns nil once the session
// has connected.
func (s *Session) Answer() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.answer
}

// ETag returns the quoted entity tag of the current ICE session (RFC 9725 section
// 4.3.1).
func (s *Session) ETag() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.etag
}

// Done returns a channel that is closed when the session has ended and the setup's
// Closed callback has returned.
func (s *Session) Done() <-chan struct{} { return s.done }

// Close ends the session with cause c and sends close_notify to the peer. It returns
// immediately; use Done to wait for completion.
func (s *Session) Close(c diagnosis.Cause) { s.end(c) }

// Info returns a snapshot of the session.
func (s *Session) Info() Info {
	s.mu.Lock()
	i := Info{ID: s.publicID, Role: s.role, Labels: s.labels, Since: s.since, Profile: s.profile}
	i.State, i.Cause = s.statusLocked()
	if s.state == stateLive && i.Cause == "" && s.t.isOverloaded() {
		i.Cause = diagnosis.CauseNodeOverloaded
	}
	s.mu.Unlock()
	ti := s.transport.Info()
	i.Transport, i.Viewer = ti.Transport, ti.Viewer
	if i.Viewer != nil {
		i.RTT = i.Viewer.RTT
	}
	return i
}

// Restart performs an ICE restart with the peer's new credentials. It returns an SDP
// fragment with the gateway's new credentials and all candidates, and the new entity
// tag. Repeating the call with the same credentials returns the same result. On error,
// the old ICE session continues.
func (s *Session) Restart(f *negotiate.Fragment) (reply []byte, etag string, err error) {
	s.restartMu.Lock()
	defer s.restartMu.Unlock()
	s.mu.Lock()
	repeated, ended := s.reply != nil && s.remote == f.Credentials(), s.state == stateEnded
	reply, etag = s.reply, s.etag
	s.mu.Unlock()
	switch {
	case ended:
		return nil, "", ErrNotFound
	case repeated:
		return reply, etag, nil
	}
	local, err := s.transport.Restart(f.Credentials())
	if err != nil {
		if s.hasEnded() || errors.Is(err, transport.ErrClosed) { // the restart failed because the session ended meanwhile
			return nil, "", ErrNotFound
		}
		return nil, "", err
	}
	reply = s.restartReply.Marshal(negotiate.AnswerConfig{UFrag: local.UFrag, Pwd: local.Pwd, Candidates: s.t.sharedCandidates(), Near: s.near, TCP: s.t.cfg.TCP})
	etag = newETag()
	defer s.noteChange()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remote = negotiate.Credentials{UFrag: strings.Clone(f.UFrag), Pwd: strings.Clone(f.Pwd)}
	s.reply, s.etag, s.restarted = reply, etag, time.Now()
	return reply, etag, nil
}

// remoteCredentials returns the peer's current ICE credentials, from the offer or the
// last restart. They distinguish a restart from a trickle.
func (s *Session) remoteCredentials() negotiate.Credentials {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.remote
}

func (s *Session) isLive() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state == stateLive
}

func (s *Session) hasEnded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state == stateEnded
}

// currentStatus returns the state and cause to report.
func (s *Session) currentStatus() (state string, c diagnosis.Cause) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.statusLocked()
}

// markConnecting moves a new session to stateConnecting. It reports false if the
// session has already ended.
func (s *Session) markConnecting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == stateEnded {
		return false
	}
	s.state = stateConnecting
	s.addUnconnected(1)
	return true
}

// addUnconnected adds n to the count of unconnected sessions. The caller holds s.mu.
func (s *Session) addUnconnected(n int64) { s.t.admission.counts(s.role).unconnected.Add(n) }

// addConnected adds n to the count of connected sessions. The caller holds s.mu.
func (s *Session) addConnected(n int64) {
	c := s.t.admission.counts(s.role)
	c.live.Add(n)
	if n > 0 {
		c.joined.Add(1)
	}
}

// notify runs the setup callback f, serialized with all other callbacks. It reports
// false, without calling f, if the session has ended.
func (s *Session) notify(f func()) bool {
	s.callbackMu.Lock()
	defer s.callbackMu.Unlock()
	s.mu.Lock()
	ended := s.state == stateEnded
	s.mu.Unlock()
	if s.callbacksDone || ended {
		return false
	}
	f()
	return true
}

// markLive records that the DTLS handshake has completed.
func (s *Session) markLive(profile string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.profile = profile
	if s.state == stateConnecting {
		s.state, s.connected = stateLive, time.Now()
		s.addUnconnected(-1)
		s.addConnected(1)
	}
	s.answer = nil // already sent
}

// end ends the session and returns immediately. Any goroutine may call it; only the
// first cause is recorded.
func (s *Session) end(c diagnosis.Cause) {
	s.mu.Lock()
	if s.state == stateEnded {
		s.mu.Unlock()
		return
	}
	switch s.state {
	case stateConnecting:
		s.addUnconnected(-1)
	case stateLive:
		s.addConnected(-1)
	default: // not counted yet
	}
	c = s.endDismissal(c)
	s.state, s.cause = stateEnded, c
	s.mu.Unlock()
	// If the session is not in the Table yet, Table.add closes its transport.
	s.t.remove(s, c, func() { s.finish(c) })
}

// finish closes the transport and runs the last callbacks. It runs on a goroutine of
// the Table.
func (s *Session) finish(c diagnosis.Cause) {
	defer s.t.finished(s)
	if s.saving != nil && !s.IsSuspended() {
		s.t.cfg.OnPublisherEnd(s)
	}
	s.t.noteTransport(s.id, s.transport.Usage().Transport)
	if v := s.viewerTransport(); v != nil && !isPeerGone(c) {
		v.Revoke()
	}
	s.transport.Close()
	s.callbackMu.Lock()
	s.callbacksDone = true
	s.closed(c)
	s.logEnd(c)
	s.callbackMu.Unlock()
	s.noteChange()
	s.emitLeft(c)
}

// logEnd logs the summary of a session that has ended.
func (s *Session) logEnd(c diagnosis.Cause) {
	i := s.Info()
	attrs := []any{
		slog.String("session", s.publicID), slog.String("role", string(s.role)), slog.String("room", s.labels.Room),
		slog.String("publication", s.labels.Publication), slog.String("identity", s.labels.Identity),
		slog.String("cause", string(c)), slog.Int64("duration_ms", time.Since(s.since).Milliseconds()),
		slog.Int64("rtt_ms", i.RTT.Milliseconds()), slog.String("profile", i.Profile), slog.String("transport", i.Transport),
	}
	if v := i.Viewer; v != nil {
		attrs = append(attrs, slog.Float64("loss", v.LossFraction), slog.Uint64("packets", v.Packets))
		if !v.FirstVideo.IsZero() {
			attrs = append(attrs, slog.Int64("first_frame_ms", v.FirstVideo.Sub(s.since).Milliseconds()))
		}
	}
	if s.IsSuspended() {
		s.t.log.Info("session suspended", attrs...)
		return
	}
	s.t.log.Info("session ended", attrs...)
}
