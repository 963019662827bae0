package webhook_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// receivedRequest is one request that the receiver handled.
type receivedRequest struct {
	id    string
	event events.Event
	n     int // the event's number in its room, assigned by the test
	at    time.Time
}

// receiver is a test endpoint. It verifies every request with the Standard Webhooks
// library before it responds.
type receiver struct {
	t       *testing.T
	server  *httptest.Server
	overlap bool // several outboxes send events of one room

	mu       sync.Mutex // guards the fields below
	secret   string
	respond  func(w http.ResponseWriter, g receivedRequest) // nil responds with 204
	all      []receivedRequest                              // every request
	accepted []receivedRequest                              // requests that got a 2xx response
	inFlight map[string]int                                 // by room
}

const (
	secretOne = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
	secretTwo = "whsec_C2FVsBQIhrscChlQIMV+b5sSYspob7oD"
)

func newReceiver(t *testing.T) *receiver {
	t.Helper()
	r := &receiver{t: t, secret: secretOne, inFlight: map[string]int{}}
	r.server = sim.NewServer(t, r)
	t.Cleanup(r.server.Close)
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return // the client disconnected
	}
	var e events.Event
	var data struct{ N int }
	if err := json.Unmarshal(body, &e); err != nil {
		r.t.Errorf("the body is not an event: %s: %v", body, err)
	}
	if err := json.Unmarshal(e.Data, &data); err != nil {
		r.t.Errorf("unexpected event data: %s: %v", e.Data, err)
	}
	g := receivedRequest{req.Header.Get("webhook-id"), e, data.N, time.Now()}
	r.mu.Lock()
	r.inFlight[e.Room]++
	if r.inFlight[e.Room] > 1 && !r.overlap {
		r.t.Errorf("%s: two events are in flight", e.Room)
	}
	respond, secret := r.respond, r.secret
	r.all = append(r.all, g)
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		r.inFlight[e.Room]--
		r.mu.Unlock()
	}()
	verifier, err := standardwebhooks.NewWebhook(secret)
	if err == nil {
		err = verifier.Verify(body, req.Header)
	}
	if err != nil {
		r.t.Errorf("the library rejects %s: %v", body, err)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	if respond == nil {
		respond = func(w http.ResponseWriter, _ receivedRequest) { w.WriteHeader(http.StatusNoContent) }
	}
	recorder := &statusWriter{ResponseWriter: w, status: http.StatusOK}
	respond(recorder, g)
	if recorder.status/100 == 2 {
		r.mu.Lock()
		r.accepted = append(r.accepted, g)
		r.mu.Unlock()
	}
}

type statusWriter struct {
	http.ResponseWriter
	status int
}

func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// respondWith sets the receiver's response handler.
func (r *receiver) respondWith(respond func(w http.ResponseWriter, g receivedRequest)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.respond = respond
}

func status(code int) func(http.ResponseWriter, receivedRequest) {
	return func(w http.ResponseWriter, _ receivedRequest) { w.WriteHeader(code) }
}

func (r *receiver) requests() []receivedRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]receivedRequest{}, r.all...)
}

// idle reports whether no request is in progress.
func (r *receiver) idle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range r.inFlight {
		if n > 0 {
			return false
		}
	}
	return true
}

// acceptedCount returns the number of distinct events accepted.
func (r *receiver) acceptedCount() int { return len(r.uniqueAccepted()) }

// uniqueAccepted returns the accepted events in order, without duplicates.
func (r *receiver) uniqueAccepted() []receivedRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := map[string]bool{}
	var list []receivedRequest
	for _, g := range r.accepted {
		if !seen[g.id] {
			seen[g.id] = true
			list = append(list, g)
		}
	}
	return list
}

// checkOrder checks that each room's events arrived in order and without gaps, and
// returns the count for each room.
func (r *receiver) checkOrder() map[string]int {
	r.t.Helper()
	last := map[string]int{}
	for _, g := range r.uniqueAccepted() {
		if g.n != last[g.event.Room]+1 {
			r.t.Errorf("%s: %d came after %d", g.event.Room, g.n, last[g.event.Room])
		}
		last[g.event.Room] = g.n
	}
	return last
}

// event returns the nth event of a room.
func event(room string, n int) events.Event {
	return events.Event{
		Seq: uint64(n), Time: events.Time(time.Now()), Room: room, Type: events.MessageSent,
		Data: fmt.Appendf(nil, `{"n":%d,"text":"<b>&"}`, n),
	}
}

// fastConfig returns a configuration with short delays.
func fastConfig(t *testing.T, urls ...string) webhook.Config {
	t.Helper()
	cfg := webhook.DefaultConfig()
	cfg.Path, cfg.URLs, cfg.Secrets = filepath.Join(t.TempDir(), "webhooks.db"), urls, []webhook.Secret{secret(t, secretOne)}
	cfg.MinWait, cfg.MaxWait, cfg.GoneWait = 5*time.Millisecond, 50*time.Millisecond, 100*time.Millisecond
	cfg.Timeout, cfg.Gather, cfg.Recover = testwait.HangGuard, time.Millisecond, 10*time.Millisecond
	cfg.Env = sim.NodeEnv(t)
	cfg.Log = slog.New(slog.NewTextHandler(testlog.Output(t), nil))
	return cfg
}

func secret(t *testing.T, text string) webhook.Secret {
	t.Helper()
	raw, err := base64.StdEncoding.DecodeString(text[len("whsec_"):])
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func open(t *testing.T, cfg webhook.Config) *webhook.Outbox {
	t.Helper()
	o, err := webhook.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := o.Close(); err != nil {
			t.Error(err)
		}
	})
	return o
}

// endpointStatus returns the status of the outbox's only endpoint.
func endpointStatus(t *testing.T, o *webhook.Outbox) webhook.Status {
	t.Helper()
	list, err := o.Endpoints()
	if err != nil || len(list) != 1 {
		t.Fatalf("got %v, %v", list, err)
	}
	return list[0]
}
