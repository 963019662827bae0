package datachannel

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// A message reaches the new owner of a room before the room's log does.
func TestMessageOvertakesLog(t *testing.T) {
	for name, c := range map[string]struct {
		arrives bool
		want    string
	}{
		"the log arrives": {true, "before early after"},
		"the log is lost": {false, "before messages.missed early after"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := overtake(t, c.arrives); got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

// overtake moves a room and returns what a channel receives.
func overtake(t *testing.T, logArrives bool) string {
	t.Helper()
	from, to, f := events.NewHub(events.Config{}), events.NewHub(events.Config{}), newFeed("demo", nil)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	send := func(h *events.Hub, text string) {
		if _, err := h.Send("demo", events.Draft{Text: text}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
	}
	go func() {
		lastID := ""
		for h := from; ctx.Err() == nil; h = to {
			s := &logStream{add: f.add, lastID: lastID}
			_ = h.FollowMessages(ctx, "demo", lastID, func(b events.MessageBatch) error { s.receive(b); return nil }) // only ctx makes it fail
			lastID, _ = s.close()
		}
	}()
	synctest.Wait()
	r := &reader{feed: f}
	r.take()
	send(from, "before")
	moved, _ := from.MoveOut("demo")
	synctest.Wait()
	send(to, "early")
	if logArrives {
		if err := to.MoveIn(moved); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(moveWait)
	send(to, "after")

	batch, _ := r.take()
	words := make([]string, len(batch))
	for i, text := range batch {
		var e struct {
			Type string
			Data events.Message
		}
		if err := json.Unmarshal(text, &e); err != nil {
			t.Fatal(err)
		}
		words[i] = e.Data.Text
		if e.Type != "message" {
			words[i] = e.Type
		}
	}
	return strings.Join(words, " ")
}
