package webhook_test

import (
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func deadLetters(t *testing.T, o *webhook.Outbox) []webhook.DeadLetter {
	t.Helper()
	all, more, err := o.Dead("", 1000)
	if err != nil || more {
		t.Fatalf("got %d letters, more %t, %v", len(all), more, err)
	}
	return all
}

// reject makes the receiver reject the events with the given numbers.
func reject(r *receiver, numbers ...int) {
	r.respondWith(func(w http.ResponseWriter, g receivedRequest) {
		if slices.Contains(numbers, g.n) {
			w.WriteHeader(http.StatusUnprocessableEntity)
			return
		}
		w.WriteHeader(http.StatusOK)
	})
}

// A rejected event is attempted Tries times and then becomes a dead letter, and its
// room continues.
func TestRefusedEvent(t *testing.T) {
	r := newReceiver(t)
	cfg := fastConfig(t, r.server.URL)
	cfg.Tries = 3
	reject(r, 2, 4)
	o := open(t, cfg)
	for n := 1; n <= 5; n++ {
		o.Put(event("a", n))
	}
	testwait.Eventually(t, "the others arrive", func() bool { return r.acceptedCount() == 3 && endpointStatus(t, o).Dead == 2 })
	var order []int
	for _, g := range r.requests() {
		order = append(order, g.n)
	}
	want := []int{1, 2, 2, 2, 3, 4, 4, 4, 5}
	if !slices.Equal(order, want) {
		t.Fatalf("the requests were %v, want %v", order, want)
	}
	dead := deadLetters(t, o)
	if len(dead) != 2 {
		t.Fatalf("got %d letters", len(dead))
	}
	first := dead[0]
	if first.Reason != "refused" || first.Tries != 3 || first.Failure != "the receiver answered 422" || first.Room != "a" ||
		first.MessageID != r.requests()[1].id || !strings.Contains(string(first.Event), `"n":2`) || time.Since(first.Died) > time.Minute {
		t.Errorf("got %+v, event %s", first, first.Event)
	}
	// The list is paginated.
	if page, more, err := o.Dead("", 1); err != nil || !more || len(page) != 1 || page[0].ID != first.ID {
		t.Errorf("the first page is %+v, %t, %v", page, more, err)
	}
	if page, more, err := o.Dead(first.ID, 1); err != nil || more || len(page) != 1 || page[0].ID != dead[1].ID {
		t.Errorf("the second page is %+v, %t, %v", page, more, err)
	}
	if s := endpointStatus(t, o); s.Buried != 2 || s.Dropped != 0 {
		t.Errorf("got %+v", s)
	}
}

// Many receivers treat the path of a webhook URL as a secret.
func TestLogOmitsURL(t *testing.T) {
	r := newReceiver(t)
	cfg := fastConfig(t, r.server.URL+"/in/hidden-path?key=hidden-key")
	cfg.Tries = 1
	var log strings.Builder
	cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	r.respondWith(status(http.StatusServiceUnavailable))
	o := open(t, cfg)
	o.Put(event("a", 1))
	o.Put(event("b", 1))
	testwait.Eventually(t, "they are tried", func() bool { return len(r.requests()) > 0 })
	if err := o.Close(); err != nil {
		t.Fatal(err)
	}
	reject(r, 1)
	o = open(t, cfg)
	testwait.Eventually(t, "they are dead letters", func() bool { return endpointStatus(t, o).Dead == 2 })
	id := endpointStatus(t, o).ID
	if err := o.Close(); err != nil {
		t.Fatal(err)
	}
	if text := log.String(); strings.Contains(text, "hidden") || strings.Count(text, id) != 5 {
		t.Errorf("the log is %s, want one line about the start, two about dead letters and one at each stop, all with the id %s", text, id)
	}
}

// A replayed dead letter is sent with its original ID, and may fail again.
func TestReplay(t *testing.T) {
	r := newReceiver(t)
	cfg := fastConfig(t, r.server.URL)
	cfg.Tries = 2
	reject(r, 1, 2, 3)
	o := open(t, cfg)
	for n := 1; n <= 3; n++ {
		o.Put(event("a", n))
	}
	testwait.Eventually(t, "all are dead letters", func() bool { return endpointStatus(t, o).Dead == 3 && endpointStatus(t, o).Backlog == 0 })
	dead := deadLetters(t, o)
	tried := len(r.requests())
	if err := o.Replay(dead[1].ID); err != nil {
		t.Fatal(err)
	}
	testwait.Eventually(t, "it is a dead letter again", func() bool { return len(r.requests()) == tried+cfg.Tries && endpointStatus(t, o).Dead == 3 })
	if again := deadLetters(t, o)[1]; again.ID != dead[1].ID || again.MessageID != dead[1].MessageID {
		t.Errorf("it was %+v and is %+v", dead[1], again)
	}
	for _, id := range []string{"", "x", dead[0].Endpoint, dead[0].ID + "0", dead[0].Endpoint + "-00000000000003e8", "0000000000000000-" + strings.Split(dead[0].ID, "-")[1]} {
		if err := o.Replay(id); !errors.Is(err, webhook.ErrNotFound) {
			t.Errorf("%q: got %v, want ErrNotFound", id, err)
		}
	}
	r.respondWith(nil)
	if n, err := o.ReplayAll(); n != 3 || err != nil {
		t.Errorf("got %d replayed, %v", n, err)
	}
	testwait.Eventually(t, "all arrive", func() bool { return r.acceptedCount() == 3 && endpointStatus(t, o).Backlog == 0 })
	r.checkOrder()
	for i, g := range r.uniqueAccepted() {
		if g.id != dead[i].MessageID {
			t.Errorf("%d: the id is %s, was %s", i, g.id, dead[i].MessageID)
		}
	}
	if n, err := o.ReplayAll(); n != 0 || err != nil {
		t.Errorf("got %d replayed, %v", n, err)
	}
}

// A replayed dead letter is sent before the pending events of its room.
func TestReplayedGoFirst(t *testing.T) {
	r := newReceiver(t)
	cfg := fastConfig(t, r.server.URL)
	cfg.Tries = 1
	reject(r, 1)
	o := open(t, cfg)
	o.Put(event("a", 1))
	testwait.Eventually(t, "it is a dead letter", func() bool { return endpointStatus(t, o).Dead == 1 })
	r.respondWith(status(http.StatusServiceUnavailable))
	o.Put(event("a", 2))
	o.Put(event("a", 3))
	testwait.Eventually(t, "the next is tried", func() bool { all := r.requests(); return all[len(all)-1].n == 2 })
	if n, err := o.ReplayAll(); n != 1 || err != nil {
		t.Fatalf("got %d replayed, %v", n, err)
	}
	testwait.Eventually(t, "the letter is tried before it", func() bool { all := r.requests(); return all[len(all)-1].n == 1 })
	r.respondWith(nil)
	testwait.Eventually(t, "all arrive", func() bool { return r.acceptedCount() == 3 })
	r.checkOrder()
}

// An event that has been pending for longer than MaxAge becomes a dead letter.
func TestExpiry(t *testing.T) {
	r := newReceiver(t)
	r.respondWith(status(http.StatusServiceUnavailable))
	cfg := fastConfig(t, r.server.URL)
	cfg.MaxAge, cfg.Sweep = 100*time.Millisecond, 10*time.Millisecond
	o := open(t, cfg)
	for n := 1; n <= 3; n++ {
		o.Put(event("a", n))
	}
	testwait.Eventually(t, "they expire", func() bool { return endpointStatus(t, o).Dead == 3 && endpointStatus(t, o).Backlog == 0 })
	for _, l := range deadLetters(t, o) {
		if l.Reason != "expired" {
			t.Errorf("got %+v", l)
		}
	}
	if err := o.Close(); err != nil {
		t.Fatal(err)
	}
	cfg.MaxAge, cfg.Sweep = time.Hour, time.Hour
	o = open(t, cfg)
	// A replay resets the event's age.
	at := time.Now().Truncate(time.Millisecond)
	if err := o.Replay(deadLetters(t, o)[0].ID); err != nil {
		t.Fatal(err)
	}
	if s := endpointStatus(t, o); s.Oldest.Before(at) {
		t.Errorf("got oldest %v, want no earlier than the replay at %v", s.Oldest, at)
	}
	r.respondWith(nil)
	testwait.Eventually(t, "it arrives", func() bool { return r.acceptedCount() == 1 })
	if s := endpointStatus(t, o); s.Dead != 2 {
		t.Errorf("got %+v", s)
	}
	if err := o.Close(); err != nil {
		t.Fatal(err)
	}
	cfg.DeadAge = time.Millisecond
	if s := endpointStatus(t, open(t, cfg)); s.Dead != 0 || s.Dropped != 2 {
		t.Errorf("letters too old: got %+v", s)
	}
}

// Exceeding a size limit evicts the oldest pending events and the oldest dead letters.
func TestSizeLimits(t *testing.T) {
	for name, setLimits := range map[string]func(*webhook.Config){
		"count": func(c *webhook.Config) { c.MaxPending, c.MaxDead = 10, 5 },
		"bytes": func(c *webhook.Config) { c.MaxBytes, c.DeadBytes = 2000, 1000 },
	} {
		t.Run(name, func(t *testing.T) {
			r := newReceiver(t)
			r.respondWith(status(http.StatusServiceUnavailable))
			cfg := fastConfig(t, r.server.URL)
			setLimits(&cfg)
			o := open(t, cfg)
			for n := 1; n <= 100; n++ {
				o.Put(event("a", n))
			}
			if err := o.Sync(t.Context()); err != nil {
				t.Fatal(err)
			}
			s := endpointStatus(t, o)
			if s.Backlog < 2 || s.Backlog > 15 || s.BacklogBytes > cfg.MaxBytes || s.Dead < 2 || s.Dead > 8 || s.Dropped != uint64(100-s.Backlog-s.Dead) {
				t.Fatalf("got %+v", s)
			}
			for i, l := range deadLetters(t, o) {
				if want := 100 - s.Backlog - s.Dead + i + 1; l.Reason != "overflow" || !strings.Contains(string(l.Event), `"n":`+itoa(want)+",") {
					t.Errorf("letter %d is %s, want %d", i, l.Event, want)
				}
			}
			r.respondWith(nil)
			testwait.Eventually(t, "the newest arrive", func() bool { return endpointStatus(t, o).Backlog == 0 })
			// An event that was evicted during its request arrives as well.
			all := r.uniqueAccepted()
			kept := slices.DeleteFunc(slices.Clone(all), func(g receivedRequest) bool { return g.n <= 100-s.Backlog })
			if len(kept) != s.Backlog || len(all) > s.Backlog+1 {
				t.Errorf("%d arrived, and %d of the newest %d", len(all), len(kept), s.Backlog)
			}
		})
	}
}
