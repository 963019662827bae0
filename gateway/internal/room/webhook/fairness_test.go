package webhook_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// paddedEvent returns the nth event of a room, with a text of size bytes.
func paddedEvent(room string, n, size int) events.Event {
	e := event(room, n)
	e.Data = fmt.Appendf(nil, `{"n":%d,"text":%q}`, n, strings.Repeat("x", size))
	return e
}

func syncOutbox(t *testing.T, o *webhook.Outbox) {
	t.Helper()
	if err := o.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// wantQuietRoom makes the receiver available, and requires that it gets the first count
// events of the room "quiet".
func wantQuietRoom(t *testing.T, r *receiver, o *webhook.Outbox, count int) {
	t.Helper()
	syncOutbox(t, o)
	r.respondWith(nil)
	testwait.Eventually(t, "the backlog is empty", func() bool {
		list, err := o.Endpoints()
		backlog := 0
		for _, s := range list {
			backlog += s.Backlog
		}
		return err == nil && backlog == 0
	})
	got := map[int]bool{}
	for _, g := range r.uniqueAccepted() {
		if g.event.Room == "quiet" {
			got[g.n] = true
		}
	}
	if len(got) != count {
		t.Errorf("got the events %v of the quiet room, want all %d", got, count)
	}
}

// Whichever limit a flood reaches, the events that another room has before and after it
// are delivered.
func TestFloodDisplacesOnlyItself(t *testing.T) {
	t.Parallel()
	limits := map[string]func(*webhook.Config){
		"memory": func(c *webhook.Config) { c.Gather, c.MaxQueue = time.Hour, 20_000 },
		"count":  func(c *webhook.Config) { c.MaxPending, c.MaxDead = 20, 5 },
		"bytes":  func(c *webhook.Config) { c.MaxBytes, c.DeadBytes = 20_000, 5000 },
	}
	floods := map[string]func(n int) events.Event{
		"small events": func(n int) events.Event { return event("loud", n) },
		"large events": func(n int) events.Event { return paddedEvent("loud", n, 3000) },
		"a room per call": func(n int) events.Event {
			e := event(fmt.Sprint("_call.", n), 1)
			e.Type, e.Data = events.CallRinging, []byte(`{"n":1,"from":"mallory"}`)
			return e
		},
	}
	for limit, setLimit := range limits {
		for name, flood := range floods {
			t.Run(limit+"/"+name, func(t *testing.T) {
				t.Parallel()
				sim.Run(t, func(t *testing.T) {
					r := newReceiver(t)
					r.overlap = true
					r.respondWith(status(http.StatusServiceUnavailable))
					cfg := fastConfig(t, r.server.URL)
					setLimit(&cfg)
					o := open(t, cfg)
					for round := range 2 { // the second continues from the file
						o.Put(event("quiet", 2*round+1))
						for n := range 200 {
							o.Put(flood(200*round + n + 1))
						}
						o.Put(event("quiet", 2*round+2))
						syncOutbox(t, o)
						if o.Stats().Lost+endpointStatus(t, o).Dropped == 0 {
							t.Fatal("the flood did not reach the limit")
						}
						if err := o.Close(); err != nil {
							t.Fatal(err)
						}
						o = open(t, cfg)
					}
					cfg.Gather = time.Millisecond
					if err := o.Close(); err != nil {
						t.Fatal(err)
					}
					wantQuietRoom(t, r, open(t, cfg), 4)
				})
			})
		}
	}
}

func TestFloodKeepsOtherDeadLetters(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r := newReceiver(t)
		r.respondWith(status(http.StatusBadRequest))
		cfg := fastConfig(t, r.server.URL)
		cfg.Tries, cfg.MaxDead = 1, 5
		o := open(t, cfg)
		o.Put(event("quiet", 1))
		for n := 1; n <= 20; n++ {
			o.Put(event("loud", n))
		}
		testwait.Eventually(t, "all events are refused", func() bool { return endpointStatus(t, o).Buried == 21 })
		if letters := deadLetters(t, o); len(letters) != 5 || letters[0].Room != "quiet" {
			t.Errorf("got %d dead letters, the first of %q, want 5 and that of the quiet room", len(letters), letters[0].Room)
		}
	})
}

// A peer that is full of another room's events accepts those of a quiet room, and it does
// so even if the stopping node has a flood of its own in front of them.
func TestHandOverToFloodedPeer(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		r := newReceiver(t)
		r.overlap = true
		r.respondWith(status(http.StatusServiceUnavailable))
		cfg := fastConfig(t, r.server.URL)
		cfg.MaxPending = 10
		stopping, peer := open(t, fastConfig(t, r.server.URL)), open(t, cfg)
		for n := 1; n <= 12; n++ {
			peer.Put(event("loud", n))
			stopping.Put(paddedEvent("louder", n, 50<<10))
		}
		stopping.Put(event("quiet", 1))
		syncOutbox(t, peer)
		if err := stopping.HandOver(t.Context(), adoptBy(peer)); err == nil {
			t.Error("the peer accepted a flood beyond its limit")
		}
		wantQuietRoom(t, r, peer, 1)
	})
}

func TestMarkupIsStoredUnescaped(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	r.respondWith(status(http.StatusServiceUnavailable))
	o := open(t, fastConfig(t, r.server.URL))
	hub := events.NewHub(events.Config{Sink: o.Put})
	body := fmt.Appendf(nil, `"%s"`, strings.Repeat("<&\u2028", 3000))
	if _, err := hub.Send("a", events.Draft{Text: strings.Repeat(">", 4000), Body: body}); err != nil {
		t.Fatal(err)
	}
	syncOutbox(t, o)
	// encoding/json escapes U+2028 in raw JSON too.
	separator := json.RawMessage("\"\u2028\"")
	encoded, err := jsonbody.Marshal(separator)
	if err != nil {
		t.Fatal(err)
	}
	size := int64(19_000 + 3000*(len(encoded)-len(separator)))
	if got := endpointStatus(t, o).BacklogBytes; got > size+1000 {
		t.Errorf("a message of %d bytes is stored as %d", size, got)
	}
}

// One caller that spreads a flood over many rooms has less in each than a busy room has.
func TestSpreadFloodDisplacesOnlyItself(t *testing.T) {
	t.Parallel()
	limits := map[string]func(*webhook.Config){
		"memory": func(c *webhook.Config) { c.Gather, c.MaxQueue = time.Hour, 40_000 },
		"count":  func(c *webhook.Config) { c.MaxPending, c.MaxDead = 60, 5 },
		"bytes":  func(c *webhook.Config) { c.MaxBytes, c.DeadBytes = 20_000, 5000 },
	}
	floods := map[string]func(hub *events.Hub, room string) error{
		"messages": func(hub *events.Hub, room string) error {
			_, err := hub.Send(room, events.Draft{Text: "hello", Sender: "192.0.2.1\n" + room})
			return err
		},
		"viewers": func(hub *events.Hub, room string) error {
			hub.Publish(room, events.SessionJoined, events.Session{Session: room, Role: "viewer"})
			return nil
		},
	}
	for limit, setLimit := range limits {
		for name, flood := range floods {
			t.Run(limit+"/"+name, func(t *testing.T) {
				t.Parallel()
				sim.Run(t, func(t *testing.T) {
					r := newReceiver(t)
					r.overlap = true
					r.respondWith(status(http.StatusServiceUnavailable))
					cfg := fastConfig(t, r.server.URL)
					setLimit(&cfg)
					for round := range 2 { // the second continues from the file
						o := open(t, cfg)
						hub := events.NewHub(events.Config{Sink: o.Put})
						for n := range 5 {
							o.Put(event("quiet", 5*round+n+1))
						}
						for n := range 200 {
							if err := flood(hub, fmt.Sprint("loud", round, "-", n)); err != nil {
								t.Fatal(err)
							}
						}
						syncOutbox(t, o)
						if o.Stats().Lost+endpointStatus(t, o).Dropped == 0 {
							t.Fatal("the flood did not reach the limit")
						}
						if err := o.Close(); err != nil {
							t.Fatal(err)
						}
					}
					cfg.Gather = time.Millisecond
					wantQuietRoom(t, r, open(t, cfg), 10)
				})
			})
		}
	}
}
