//go:build e2e

package web_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// fakeRoom adds joins, messages and room events to a fakeGateway. Tests emit the
// events.
type fakeRoom struct {
	*fakeGateway

	mu       sync.Mutex
	password string
	refusal  *refusal      // if set, the response to joins
	life     time.Duration // token lifetime
	joins    []joinRequest
	log      []roomEvent
	changed  chan struct{} // closed when the log grows or streams are cut
	cut      int           // number of cutStreams calls; a stream ends when it changes
	streams  []streamRequest
	messages []map[string]any
	state    map[string]any // of the participants
	refresh  []string       // tokens received by session refreshes
}

type joinRequest struct {
	Identity, Name, Password string
	Authorization            string `json:"-"`
}

type streamRequest struct{ token, last string }

type roomEvent struct {
	Seq  int    `json:"seq"`
	Time string `json:"time"`
	Room string `json:"room"`
	Type string `json:"type"`
	Data any    `json:"data"`
}

func newFakeRoom(t *testing.T) *fakeRoom {
	t.Helper()
	r := &fakeRoom{life: time.Hour, state: map[string]any{}, changed: make(chan struct{})}
	r.fakeGateway = newFakeGateway(t, func(routes *http.ServeMux) {
		routes.HandleFunc("POST /v1/rooms/{room}/join", r.join)
		routes.HandleFunc("GET /v1/rooms/{room}/events", r.events)
		routes.HandleFunc("POST /v1/rooms/{room}/messages", r.message)
		routes.HandleFunc("POST /s/{id}/refresh", r.renew)
	})
	t.Cleanup(r.cutStreams) // before the server waits for them
	return r
}

// set calls change with r.mu held.
func (r *fakeRoom) set(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

// wake wakes the event streams. The caller must hold r.mu.
func (r *fakeRoom) wake() {
	close(r.changed)
	r.changed = make(chan struct{})
}

// emit appends an event to the log.
func (r *fakeRoom) emit(kind string, data any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.log = append(r.log, roomEvent{len(r.log) + 1, time.Now().UTC().Format("2006-01-02T15:04:05.000Z"), "garden", kind, data})
	r.wake()
}

// cutStreams ends every event stream, like a network failure.
func (r *fakeRoom) cutStreams() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cut++
	r.wake()
}

func (r *fakeRoom) join(w http.ResponseWriter, req *http.Request) {
	var seen joinRequest
	if err := json.NewDecoder(req.Body).Decode(&seen); err != nil {
		problem(w, http.StatusBadRequest, map[string]string{"type": "/problems/json-malformed"})
		return
	}
	seen.Authorization = req.Header.Get("Authorization")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.joins = append(r.joins, seen)
	renewal := strings.HasPrefix(seen.Authorization, "Bearer token-")
	switch {
	case r.refusal != nil:
		problem(w, r.refusal.status, r.refusal.body)
		return
	case !renewal && seen.Password != r.password:
		problem(w, http.StatusForbidden, map[string]string{"type": "/problems/join-refused"})
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusCreated)
	_ = json.NewEncoder(w).Encode(map[string]any{ // the browser may have disconnected
		"token": fmt.Sprintf("token-%d", len(r.joins)), "expires": time.Now().Add(r.life).UTC().Format(time.RFC3339Nano), "identity": seen.Identity,
		"grants": []string{"publish", "subscribe"}, "whip": r.url + "/whip/garden/" + seen.Identity, "whep": []any{}, "events": r.url + "/v1/rooms/garden/events", "ice_servers": []any{},
	})
}

// events serves the event stream, as a WebSocket or as server-sent events.
func (r *fakeRoom) events(w http.ResponseWriter, req *http.Request) {
	if req.Header.Get("Upgrade") != "" {
		r.socket(w, req)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	_, _ = fmt.Fprint(w, "retry: 100\n\n") // the first flush fails, too
	_ = http.NewResponseController(w).Flush()
	seen := streamRequest{strings.TrimPrefix(req.Header.Get("Authorization"), "Bearer "), req.Header.Get("Last-Event-ID")}
	r.follow(req.Context(), seen, func(e roomEvent) error {
		text, err := json.Marshal(e)
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintf(w, "id: life-%d\nevent: %s\ndata: %s\n\n", e.Seq, e.Type, text) // the flush fails, too
		return http.NewResponseController(w).Flush()
	})
}

// socket serves a participant. It records the changes of its state.
func (r *fakeRoom) socket(w http.ResponseWriter, req *http.Request) {
	conn, err := websocket.Accept(w, req, &websocket.AcceptOptions{Subprotocols: []string{"sluice.events"}})
	if err != nil {
		return
	}
	ctx, cancel := context.WithCancel(req.Context())
	var reading sync.WaitGroup
	defer reading.Wait()
	defer conn.Close(websocket.StatusGoingAway, "")
	reading.Go(func() {
		defer cancel()
		for {
			var command struct {
				Ref   string
				State map[string]any
			}
			if wsjson.Read(ctx, conn, &command) != nil {
				return
			}
			r.set(func() { maps.Copy(r.state, command.State) })
			_ = wsjson.Write(ctx, conn, map[string]string{"type": "ack", "ref": command.Ref}) // the next read fails, too
		}
	})
	_ = wsjson.Write(ctx, conn, map[string]any{"type": "participant.self", "data": map[string]string{"participant": "self"}}) // as above
	_, token, _ := strings.Cut(req.Header.Get("Sec-WebSocket-Protocol"), "bearer.")
	r.follow(ctx, streamRequest{token, req.URL.Query().Get("last_event_id")}, func(e roomEvent) error { return wsjson.Write(ctx, conn, e) })
}

// follow sends an empty snapshot or resumes a stream, and then sends the new events.
func (r *fakeRoom) follow(ctx context.Context, seen streamRequest, send func(roomEvent) error) {
	r.mu.Lock()
	r.streams = append(r.streams, seen)
	cut, at := r.cut, len(r.log)
	r.mu.Unlock()
	if _, err := fmt.Sscanf(seen.last, "life-%d", &at); err != nil {
		if send(roomEvent{Seq: at, Room: "garden", Type: "snapshot", Data: map[string]any{"life": "life"}}) != nil {
			return
		}
	}
	for {
		r.mu.Lock()
		fresh, changed, over := r.log[at:], r.changed, r.cut > cut
		r.mu.Unlock()
		if over {
			return
		}
		for _, e := range fresh {
			if send(e) != nil {
				return
			}
		}
		at += len(fresh)
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (r *fakeRoom) message(w http.ResponseWriter, req *http.Request) {
	var m map[string]any
	if err := json.NewDecoder(req.Body).Decode(&m); err != nil {
		problem(w, http.StatusBadRequest, map[string]string{})
		return
	}
	r.mu.Lock()
	r.messages = append(r.messages, m)
	m["id"] = fmt.Sprintf("m%d", len(r.messages))
	r.mu.Unlock()
	r.emit("message", m)
	w.WriteHeader(http.StatusCreated)
}

func (r *fakeRoom) renew(w http.ResponseWriter, req *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refresh = append(r.refresh, strings.TrimPrefix(req.Header.Get("Authorization"), "Bearer "))
	_, _ = w.Write([]byte("{}")) // the browser may have disconnected
}

// joined waits for the nth join and returns its request.
func (r *fakeRoom) joined(t *testing.T, n int) joinRequest {
	t.Helper()
	testwait.Eventually(t, fmt.Sprintf("join %d", n), func() bool { r.mu.Lock(); defer r.mu.Unlock(); return len(r.joins) >= n })
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.joins[n-1]
}

// addPublisher emits the events of a new publisher.
func (r *fakeRoom) addPublisher(publication, name string) {
	r.emit("session.joined", map[string]any{"session": "s-" + publication, "role": "publisher", "publication": publication, "identity": publication, "name": name})
	r.emit("publication.started", map[string]any{
		"publication": publication, "session": "s-" + publication, "identity": publication, "name": name,
		"whep": r.url + "/whep/garden/" + publication, "muted": map[string]bool{"audio": false, "video": false},
	})
}
