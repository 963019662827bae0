package events_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

func wantSend(t *testing.T, h *events.Hub, room, sender string, want error) {
	t.Helper()
	if _, err := h.Send(room, events.Draft{Text: "hello", Sender: sender}); !errors.Is(err, want) {
		t.Fatalf("%q to %s: got %v, want %v", sender, room, err, want)
	}
}

func TestSenderLimitForUnknownRooms(t *testing.T) {
	t.Parallel()
	created := map[string]bool{"real": true}
	h := events.NewHub(events.Config{Keep: func(room string) bool { return created[room] }})
	for i := range 64 {
		wantSend(t, h, fmt.Sprint("room", i), "ann", nil)
	}
	wantSend(t, h, "extra", "ann", events.ErrTooManyRooms)
	if got := h.Stats().Rooms; got != 64 {
		t.Errorf("got %d logs after a refused message, want 64", got)
	}
	wantSend(t, h, "room0", "ann", nil)
	wantSend(t, h, "real", "ann", nil)
	wantSend(t, h, "extra", "bob", nil)

	for name, release := range map[string]func(){
		"ended":   func() { h.End("room0") },
		"moved":   func() { h.MoveOut("room1") },
		"joined":  func() { h.Publish("room2", events.SessionJoined, session("a")) },
		"created": func() { created["room3"] = true; h.Sweep(time.Now()) },
	} {
		wantSend(t, h, name, "ann", events.ErrTooManyRooms)
		release()
		wantSend(t, h, name, "ann", nil)
	}
	listen(t, h, "")
	wantSend(t, h, "demo", "ann", nil)
	h.Sweep(time.Now().Add(time.Hour))
	wantSend(t, h, "later", "ann", nil)
}

func TestByteBudgetForUnknownRooms(t *testing.T) {
	t.Parallel()
	const budget, size = 64 << 10, events.MaxText
	h := events.NewHub(events.Config{Keep: func(room string) bool { return room == "real" }})
	h.SetUnknownBytes(budget)
	send := func(room string, count int) (kept int) {
		for range count {
			if _, err := h.Send(room, events.Draft{Text: strings.Repeat("x", size)}); err != nil {
				t.Fatal(err)
			}
		}
		state, _ := h.State(room)
		return len(state.Messages)
	}
	const fit = budget / (2 * size) // kept for replay and as history
	for range 2 {                   // expiry returns the whole budget
		if got := send("unknown", fit); got != fit {
			t.Errorf("got a history of %d messages, want %d", got, fit)
		}
		if got := send("unknown", fit/2); got != fit/2 {
			t.Errorf("beyond the budget: got a history of %d messages, want %d", got, fit/2)
		}
		h.Publish("live", events.SessionJoined, session("a"))
		for _, room := range []string{"real", "live"} {
			if got := send(room, 2*fit); got < 2*fit {
				t.Errorf("%s: got a history of %d messages, want all", room, got)
			}
		}
		h.Sweep(time.Now().Add(time.Hour))
	}
}

func TestUnknownRoomsDoNotDisplaceCreatedOnes(t *testing.T) {
	t.Parallel()
	h := events.NewHub(events.Config{MaxRooms: 2, Keep: func(room string) bool { return room == "real" || room == "demo" }})
	wantSend(t, h, "unknown", "", nil)
	wantSend(t, h, "real", "", nil)
	listen(t, h, "")
}

func TestParticipantsCountAgainstByteBudget(t *testing.T) {
	t.Parallel()
	h := events.NewHub(events.Config{})
	h.SetUnknownBytes(events.MaxState)
	joinAs(t, h, "ann")
	setState := func(fill string) error {
		_, err := h.SetState("demo", "ann", fmt.Appendf(nil, `{"a":%q}`, strings.Repeat(fill, 2000)), "")
		return err
	}
	for _, fill := range []string{"x", "y", "z"} {
		wantError(t, setState(fill), nil)
	}
	if count, _ := h.Buffered("demo"); count != 1 {
		t.Errorf("got %d buffered events, want only the last", count)
	}
	if state, _ := h.State("demo"); len(state.Participants) != 1 {
		t.Errorf("got %d participants, want 1", len(state.Participants))
	}
}
