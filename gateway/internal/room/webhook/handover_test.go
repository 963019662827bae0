package webhook_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func adoptBy(o *webhook.Outbox) func(context.Context, json.RawMessage) error {
	return func(_ context.Context, batch json.RawMessage) error { return o.Adopt(batch) }
}

// Events keep their order and IDs across several batches, a lost
// acknowledgement, a second handover and a restart.
func TestHandOver(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const count = 12
		r := newReceiver(t)
		r.overlap = true
		r.respondWith(status(http.StatusServiceUnavailable))
		cfg := fastConfig(t, r.server.URL)
		first, second, third := open(t, fastConfig(t, r.server.URL)), open(t, fastConfig(t, r.server.URL)), open(t, cfg)
		for n := 1; n <= count; n++ {
			e := event("a", n)
			if n > 1 { // the first is retried often
				e.Data = fmt.Appendf(nil, `{"n":%d,"text":%q}`, n, strings.Repeat("x", 28<<10))
			}
			first.Put(e)
		}
		testwait.Eventually(t, "a delivery was tried", func() bool { return len(r.requests()) > 0 })
		lost := errors.New("acknowledgement lost")
		err := first.HandOver(t.Context(), func(_ context.Context, batch json.RawMessage) error { return errors.Join(second.Adopt(batch), lost) })
		if kept, taken := endpointStatus(t, first).Backlog, endpointStatus(t, second).Backlog; !errors.Is(err, lost) || kept != count || taken == 0 || taken == count {
			t.Fatalf("got %v with %d events kept and %d taken, want all kept and one batch taken", err, kept, taken)
		}
		if err := errors.Join(first.HandOver(t.Context(), adoptBy(second)), second.HandOver(t.Context(), adoptBy(third)), third.Close()); err != nil {
			t.Fatal(err)
		}
		if left := endpointStatus(t, first).Backlog + endpointStatus(t, second).Backlog; left != 0 {
			t.Errorf("%d events stayed behind", left)
		}
		r.respondWith(nil)
		third = open(t, cfg)
		testwait.Eventually(t, "all events are delivered", func() bool { return endpointStatus(t, third).Backlog == 0 })
		if got := r.checkOrder()["a"]; got != count {
			t.Fatalf("got %d events, want %d", got, count)
		}
		if got, want := r.uniqueAccepted()[0].id, r.requests()[0].id; got != want {
			t.Errorf("got the webhook-id %s, want %s", got, want)
		}
	})
}

func TestHandOverDeadLetters(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	r.respondWith(status(http.StatusBadRequest))
	cfg := fastConfig(t, r.server.URL)
	cfg.Tries = 1
	from, to := open(t, cfg), open(t, fastConfig(t, r.server.URL))
	from.Put(event("a", 1))
	testwait.Eventually(t, "there is a dead letter", func() bool { return endpointStatus(t, from).Dead == 1 })
	want, _, err := from.Dead("", 10)
	if err := errors.Join(err, from.HandOver(t.Context(), adoptBy(to))); err != nil {
		t.Fatal(err)
	}
	if got, _, err := to.Dead("", 10); err != nil || !reflect.DeepEqual(got, want) || endpointStatus(t, from).Dead != 0 {
		t.Fatalf("got %+v, %v, want %+v to have moved", got, err, want)
	}
	r.respondWith(nil)
	if _, err := to.ReplayAll(); err != nil {
		t.Fatal(err)
	}
	testwait.Eventually(t, "it arrives under its old ID", func() bool { return r.acceptedCount() == 1 && r.uniqueAccepted()[0].id == want[0].MessageID })
}

func TestRefusedHandOverKeepsEventsAndWarns(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	r.respondWith(status(http.StatusServiceUnavailable))
	var log bytes.Buffer
	cfg, small := fastConfig(t, r.server.URL), fastConfig(t, r.server.URL)
	cfg.Log, small.MaxPending = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})), 1
	from, stopped := open(t, cfg), open(t, fastConfig(t, r.server.URL))
	from.Put(event("a", 1))
	from.Put(event("a", 2))
	if err := stopped.HandOver(t.Context(), adoptBy(from)); err != nil {
		t.Fatal(err)
	}
	for cause, to := range map[string]*webhook.Outbox{
		"no space": open(t, small), "has stopped": stopped, "not configured": open(t, fastConfig(t, r.server.URL+"/other")),
	} {
		if err := from.HandOver(t.Context(), adoptBy(to)); err == nil || !strings.Contains(err.Error(), cause) || endpointStatus(t, to).Backlog != 0 {
			t.Errorf("got %v and %d adopted events, want %q and none", err, endpointStatus(t, to).Backlog, cause)
		}
	}
	if err := from.Close(); err != nil || !strings.Contains(log.String(), "events=2 dead_letters=0") {
		t.Errorf("got %v and the log %q, want a warning about 2 events", err, &log)
	}
}
