package webhook_test

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestInOrderAndSigned(t *testing.T) {
	r := newReceiver(t)
	o := open(t, fastConfig(t, r.server.URL))
	rooms := []string{"a", "b", "c"}
	for n := 1; n <= 50; n++ {
		for _, room := range rooms {
			o.Put(event(room, n))
		}
	}
	testwait.Eventually(t, "all events arrive", func() bool { return r.acceptedCount() == 150 })
	r.checkOrder()
	if len(r.requests()) != 150 {
		t.Errorf("got %d requests for 150 events", len(r.requests()))
	}
	testwait.Eventually(t, "the backlog is empty", func() bool { return endpointStatus(t, o).Backlog == 0 })
	s := endpointStatus(t, o)
	if s.Sent != 150 || s.BacklogBytes != 0 || !s.Oldest.IsZero() || s.State != webhook.StateWell || len(s.Failed) != 0 || s.LastSuccess.IsZero() {
		t.Errorf("got %+v", s)
	}
	first := r.requests()[0].event
	if want := event("a", 1); string(first.Data) != `{"n":1,"text":"\u003cb\u003e\u0026"}` || first.Type != want.Type || first.Seq != 1 {
		t.Errorf("got %s of %s, %d", first.Data, first.Type, first.Seq)
	}
}

// An unavailable endpoint does not delay the others.
func TestEveryEndpointGetsEverything(t *testing.T) {
	healthy, failing := newReceiver(t), newReceiver(t)
	failing.respondWith(status(http.StatusServiceUnavailable))
	o := open(t, fastConfig(t, healthy.server.URL, failing.server.URL+"/hook?key=hidden"))
	for n := 1; n <= 20; n++ {
		o.Put(event("a", n))
	}
	testwait.Eventually(t, "the healthy endpoint has all events", func() bool { return healthy.acceptedCount() == 20 })
	testwait.Eventually(t, "the failing endpoint has refused a request", func() bool {
		list, err := o.Endpoints()
		return err == nil && list[1].Failed["busy"] > 0
	})
	if failing.acceptedCount() != 0 {
		t.Errorf("the failing endpoint accepted %d events, want 0", failing.acceptedCount())
	}
	failing.respondWith(nil)
	testwait.Eventually(t, "the recovered endpoint has all events", func() bool { return failing.acceptedCount() == 20 })
	healthy.checkOrder()
	failing.checkOrder()
	for i, g := range failing.uniqueAccepted() {
		if g.id != healthy.uniqueAccepted()[i].id {
			t.Fatalf("%d: the ids are %s and %s", i, g.id, healthy.uniqueAccepted()[i].id)
		}
	}
	list, err := o.Endpoints()
	if err != nil || len(list) != 2 || list[0].URL != healthy.server.URL || list[1].URL != failing.server.URL+"/hook" || list[1].Failed["busy"] == 0 {
		t.Errorf("got %+v, %v", list, err)
	}
}

func TestTypesAreFiltered(t *testing.T) {
	r := newReceiver(t)
	cfg := fastConfig(t, r.server.URL)
	cfg.Types = []events.Type{events.SessionJoined, events.RoomEnded}
	o := open(t, cfg)
	for n, kind := range []events.Type{events.SessionJoined, events.LayerChanged, events.MessageSent, events.RoomEnded} {
		e := event("a", n+1)
		e.Type = kind
		o.Put(e)
	}
	testwait.Eventually(t, "the chosen types arrive", func() bool { return r.acceptedCount() == 2 })
	if all := r.uniqueAccepted(); all[0].event.Type != events.SessionJoined || all[1].event.Type != events.RoomEnded {
		t.Errorf("got %v", all)
	}
}

// Closing during an outage loses no events and changes no IDs.
func TestCloseKeepsPendingEvents(t *testing.T) {
	r := newReceiver(t)
	r.respondWith(status(http.StatusBadGateway))
	cfg := fastConfig(t, r.server.URL)
	o := open(t, cfg)
	for n := 1; n <= 30; n++ {
		o.Put(event("a", n))
	}
	testwait.Eventually(t, "it is tried twice", func() bool { return len(r.requests()) > 1 })
	if err := o.Close(); err != nil {
		t.Fatal(err)
	}
	o.Put(event("a", 31))
	if lost := o.Stats().Lost; lost != 1 {
		t.Errorf("after Close, %d events are counted as lost, want 1", lost)
	}
	before := r.requests()
	r.respondWith(nil)
	again := open(t, cfg)
	testwait.Eventually(t, "all arrive after the restart", func() bool { return r.acceptedCount() == 30 })
	r.checkOrder()
	if r.uniqueAccepted()[0].id != before[0].id {
		t.Errorf("the id was %s and is %s", before[0].id, r.uniqueAccepted()[0].id)
	}
	// Numbering continues, so a new event is not mistaken for an old one.
	again.Put(event("a", 31))
	testwait.Eventually(t, "the next arrives", func() bool { return r.acceptedCount() == 31 })
	r.checkOrder()
}

// Rooms are delivered concurrently, up to the number of workers, and Close cancels the
// requests in flight.
func TestSlowReceiver(t *testing.T) {
	r := newReceiver(t)
	cfg := fastConfig(t, r.server.URL)
	cfg.Workers = 3
	arrived, release := make(chan string, 10), make(chan struct{})
	r.respondWith(func(w http.ResponseWriter, g receivedRequest) {
		arrived <- g.event.Room
		<-release
		w.WriteHeader(http.StatusOK)
	})
	o := open(t, cfg)
	for _, room := range []string{"a", "b", "c", "d", "e"} {
		o.Put(event(room, 1))
		o.Put(event(room, 2))
	}
	if err := o.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{<-arrived: true, <-arrived: true, <-arrived: true}
	if len(seen) != 3 {
		t.Errorf("the rooms in flight are %v, want three", seen)
	}
	if s := endpointStatus(t, o); s.InFlight != 3 || s.Backlog != 10 {
		t.Errorf("got %d in flight and %d waiting, want 3 and 10", s.InFlight, s.Backlog)
	}
	if err := o.Close(); err != nil {
		t.Fatal(err)
	}
	close(release)
	testwait.Eventually(t, "the old requests have ended", func() bool { return r.idle() })
	r.respondWith(nil)
	open(t, cfg)
	testwait.Eventually(t, "all arrive", func() bool { return r.acceptedCount() == 10 })
	r.checkOrder()
}

func TestSecretsAreRotated(t *testing.T) {
	r := newReceiver(t)
	o := open(t, fastConfig(t, r.server.URL))
	n := 0
	next := func(name string) {
		t.Helper()
		n++
		o.Put(event("a", n))
		testwait.Eventually(t, name, func() bool { return r.acceptedCount() == n })
	}
	next("signed by the old secret")
	o.SetSecrets([]webhook.Secret{secret(t, secretTwo), secret(t, secretOne)})
	next("signed by both, the receiver knows the old one")
	r.mu.Lock()
	r.secret = secretTwo
	r.mu.Unlock()
	next("signed by both, the receiver knows the new one")
	o.SetSecrets([]webhook.Secret{secret(t, secretTwo)})
	next("signed by the new secret")
	r.checkOrder()
}

func TestSyncHonoursContext(t *testing.T) {
	r := newReceiver(t)
	o := open(t, fastConfig(t, r.server.URL))
	if err := o.Close(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := o.Sync(ctx); err == nil {
		t.Error("Sync succeeded on a closed outbox")
	}
	if err := o.Close(); err != nil {
		t.Errorf("closed twice: %v", err)
	}
}

// While the disk is busy, events are queued up to a limit and then dropped and counted.
// Put never blocks.
func TestQueueFull(t *testing.T) {
	r := newReceiver(t)
	cfg := fastConfig(t, r.server.URL)
	cfg.Gather, cfg.MaxQueue = time.Hour, 10_000 // the writer never commits
	var log strings.Builder
	cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	o := open(t, cfg)
	const count = 1000
	for n := 1; n <= count; n++ {
		o.Put(event("a", n))
	}
	lost := int(o.Stats().Lost)
	if lost < count-50 || lost >= count-20 {
		t.Errorf("%d of %d are lost, want all but about 40", lost, count)
	}
	if err := o.Close(); err != nil { // writes the queued events
		t.Fatal(err)
	}
	if lines := strings.Count(log.String(), "events for webhooks are lost"); lines != 1 {
		t.Errorf("%d lines in the log for %d lost events", lines, lost)
	}
	open(t, cfg)
	testwait.Eventually(t, "the queued events arrive", func() bool { return r.acceptedCount() == count-lost })
	r.checkOrder()
}

// An event with invalid JSON is dropped without affecting others.
func TestInvalidJSONIsDropped(t *testing.T) {
	r := newReceiver(t)
	o := open(t, fastConfig(t, r.server.URL))
	bad := event("a", 2)
	bad.Data = []byte(`{"n":`)
	for _, e := range []events.Event{bad, event("a", 1), bad, bad, event("a", 2), bad} {
		o.Put(e)
	}
	if err := o.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	if lost := o.Stats().Lost; lost != 4 {
		t.Errorf("%d are lost, want 4", lost)
	}
	testwait.Eventually(t, "the others arrive", func() bool { return r.acceptedCount() == 2 })
	r.checkOrder()
}

// Close writes a burst that needs more than one commit.
func TestBurstLargerThanBatch(t *testing.T) {
	r := newReceiver(t)
	r.respondWith(status(http.StatusServiceUnavailable))
	cfg := fastConfig(t, r.server.URL)
	cfg.Gather = time.Hour
	o := open(t, cfg)
	for n := 1; n <= 10_000; n++ {
		o.Put(event("a", n))
	}
	if err := o.Close(); err != nil {
		t.Fatal(err)
	}
	cfg.Gather = 0
	o = open(t, cfg)
	if s := endpointStatus(t, o); s.Backlog != 10_000 || o.Stats().Lost != 0 {
		t.Errorf("got %d pending and %d lost, want 10000 and 0", s.Backlog, o.Stats().Lost)
	}
}

// A file full of expired events does not delay Open for long.
func TestLongOutage(t *testing.T) {
	events := testwait.Size(5000, 100_000) // more than one transaction expires
	r := newReceiver(t)
	r.respondWith(status(http.StatusServiceUnavailable))
	cfg := fastConfig(t, r.server.URL)
	cfg.MaxQueue = 1 << 30
	o := open(t, cfg)
	for n := 1; n <= events; n++ {
		o.Put(event("room-"+itoa(n%1000), n))
	}
	if err := o.Close(); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	o = open(t, cfg)
	t.Logf("opened with %d events in %v", endpointStatus(t, o).Backlog, time.Since(start))
	if err := o.Close(); err != nil {
		t.Fatal(err)
	}
	cfg.MaxAge = time.Nanosecond
	start = time.Now()
	o = open(t, cfg)
	took := time.Since(start)
	t.Logf("opened with as many that are too old in %v", took)
	if took > 30*time.Second {
		t.Errorf("Open took %v", took)
	}
	// Each transaction expires a part, and takes over a second under the race detector.
	for left := endpointStatus(t, o).Backlog; left > 0; left = endpointStatus(t, o).Backlog {
		testwait.Eventually(t, "more events expire", func() bool { return endpointStatus(t, o).Backlog < left })
	}
	testwait.Eventually(t, "the dead letters are trimmed", func() bool { return endpointStatus(t, o).Dead == min(events, cfg.MaxDead) })
}
