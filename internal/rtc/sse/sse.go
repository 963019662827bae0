// Package sse sends the events of a session to its client as server-sent events,
// following the WHEP events extension.
//
// A [Session] holds the events of one session and handles the requests for its streams.
// The package starts no goroutines.
package sse

import (
	"net/http"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/eventstream"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

const gaugeInterval = 5 * time.Second

// ByID is a concurrency-safe map in which an endpoint keeps per-session state. It needs
// no size limit, because session.Table limits the number of sessions.
type ByID[T any] struct {
	mu   sync.Mutex // guards byID; no other lock is taken under it
	byID map[string]T
}

// Add stores the state of a session until Remove is called.
func (m *ByID[T]) Add(id string, t T) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.byID == nil {
		m.byID = make(map[string]T)
	}
	m.byID[id] = t
}

// Remove deletes the state of a session.
func (m *ByID[T]) Remove(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.byID, id)
}

// Find returns the state of a session, or session.ErrNotFound.
func (m *ByID[T]) Find(id string) (T, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, ok := m.byID[id]
	if !ok {
		return t, session.ErrNotFound
	}
	return t, nil
}

// AddLink adds the Link header that announces a session's events URL and event types.
func AddLink(h http.Header, url, rel string, types []Type) {
	session.AddLink(h, url, rel, "events", join(types, ","))
}

// Post creates an event stream and responds with 201 and the stream's URL in Location.
// url is the session's events URL. Post returns session.ErrNotFound, ErrTooManyStreams,
// a *negotiate.OfferError or an error from [session.ReadJSON].
func (s *Session) Post(w http.ResponseWriter, r *http.Request, url string) error {
	body, err := session.ReadJSON(w, r)
	if err != nil {
		return err
	}
	types, err := parseTypes(body, s.Types)
	if err != nil {
		return err
	}
	secret, err := s.open(types)
	if err != nil {
		return err
	}
	h := w.Header()
	h.Set("Location", url+"/"+secret)
	h.Set("Cache-Control", "private, no-store")
	h.Set("Content-Length", "0")
	w.WriteHeader(http.StatusCreated)
	return nil
}

// Get streams all event types without a preceding POST, which some players require. It
// returns session.ErrNotFound if the session has ended.
func (s *Session) Get(w http.ResponseWriter, r *http.Request) error {
	if r.Method == http.MethodHead {
		eventstream.WriteHeader(w)
		return nil
	}
	x, err := s.openLink()
	if err != nil {
		return err
	}
	x.serve(w, r)
	return nil
}

// GetStream serves a stream that Post created. A new reader replaces the current one.
// It returns ErrNoStream for an unknown secret.
func (s *Session) GetStream(w http.ResponseWriter, r *http.Request, secret string) error {
	x, err := s.stream(secret)
	if err != nil {
		return err
	}
	if r.Method == http.MethodHead {
		eventstream.WriteHeader(w)
		return nil
	}
	x.serve(w, r)
	return nil
}

// DeleteStream ends an event stream. It returns ErrNoStream for an unknown secret.
func (s *Session) DeleteStream(w http.ResponseWriter, secret string) error {
	if err := s.closeStream(secret); err != nil {
		return err
	}
	w.WriteHeader(http.StatusOK)
	return nil
}

// serve writes a stream until it ends, the client disconnects or another reader
// replaces it.
func (s *stream) serve(w http.ResponseWriter, r *http.Request) {
	t := s.attach(r.Header.Get("Last-Event-ID"))
	defer s.detach(t)
	if !eventstream.Start(w) {
		return
	}
	quiet := time.NewTimer(eventstream.KeepaliveInterval)
	defer quiet.Stop()
	var gaugeTick <-chan time.Time
	if s.hasGauge() {
		ticker := time.NewTicker(gaugeInterval)
		defer ticker.Stop()
		gaugeTick = ticker.C
		_ = s.pollGauge() // a number always encodes
	}
	for {
		text, upTo, last := s.next(t)
		if len(text) > 0 {
			quiet.Reset(eventstream.KeepaliveInterval)
			if !eventstream.Send(w, text) {
				return
			}
			s.markSent(t, upTo)
		}
		if last {
			return
		}
		select {
		case <-t.wake:
		case <-gaugeTick:
			_ = s.pollGauge() // as above
		case <-quiet.C:
			quiet.Reset(eventstream.KeepaliveInterval)
			if !eventstream.Keepalive(w) {
				return
			}
		case <-t.replaced:
			return
		case <-r.Context().Done():
			return
		}
	}
}
