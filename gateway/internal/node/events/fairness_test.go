package events_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// When the memory of unknown rooms is used up, other rooms keep their history and still
// accept messages and participants.
func TestFloodOfUnknownRoomsDisplacesOnlyItself(t *testing.T) {
	t.Parallel()
	for name, flood := range map[string]func(i int) (room, sender string){
		"one room":                func(i int) (string, string) { return "loud", fmt.Sprint(i) },
		"many rooms":              func(i int) (string, string) { return fmt.Sprint("loud", i%60), "mallory" },
		"many senders":            func(i int) (string, string) { return fmt.Sprint("loud", i), fmt.Sprint(i) },
		"many claimed identities": func(i int) (string, string) { return fmt.Sprint("loud", i%60), fmt.Sprint("192.0.2.1\n", i) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const budget = 64 << 10
			h := events.NewHub(events.Config{})
			h.SetUnknownBytes(budget)
			wantSend(t, h, "demo", "ann", nil)
			rooms := map[string]bool{}
			for i := range 200 {
				room, sender := flood(i)
				rooms[room] = true
				_, err := h.Send(room, events.Draft{Text: strings.Repeat("x", 2000), Sender: sender})
				wantError(t, err, nil)
			}
			wantSend(t, h, "demo", "ann", nil)
			wantSend(t, h, "new", "bob", nil)
			joinAs(t, h, "cy")
			if state, _ := h.State("demo"); len(state.Messages) != 2 {
				t.Errorf("got a history of %d messages, want 2", len(state.Messages))
			}
			held := 0
			for room := range rooms {
				_, bytes := h.Buffered(room)
				held += bytes
			}
			if held > budget {
				t.Errorf("the flood holds %d bytes, want at most %d", held, budget)
			}
		})
	}
}

// Logs that a client has opened and left do not keep others from getting one.
func TestAbandonedLogsMakeRoom(t *testing.T) {
	t.Parallel()
	h := events.NewHub(events.Config{MaxRooms: 10})
	wantSend(t, h, "quiet", "ann", nil)
	abandon := func() {
		for i := range 10 - h.Stats().Rooms {
			l, err := h.Listen(fmt.Sprint("loud", i), "")
			if err != nil {
				t.Fatal(err)
			}
			l.Close()
		}
	}
	abandon()
	listen(t, h, "")
	abandon()
	wantSend(t, h, "new", "bob", nil)
	if state, _ := h.State("quiet"); len(state.Messages) != 1 {
		t.Errorf("got a history of %d messages, want 1", len(state.Messages))
	}
}

func TestClaimedIdentitiesShareTheRateOfTheirAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := events.NewHub(events.Config{})
		for range 2000 { // one person does not use up the rate of the address
			_, _ = h.Send("demo", events.Draft{Text: "hello", Sender: "192.0.2.1\nmallory"}) // most are refused
		}
		wantSend(t, h, "demo", "192.0.2.2\nmallory", events.ErrTooManyMessages)
		accepted := 0
		for i := range 5000 {
			if _, err := h.Send("demo", events.Draft{Text: "hello", Sender: fmt.Sprint("192.0.2.1\n", i)}); err == nil {
				accepted++
			}
		}
		if want := 1000 - 1; accepted != want {
			t.Errorf("got %d accepted messages, want %d", accepted, want)
		}
		wantSend(t, h, "demo", "192.0.2.2\nann", nil)
		wantSend(t, h, "demo", "host", nil)
	})
}

// A class behind one address may exceed the address's rate while the room has some to spare.
func TestAddressUsesSpareRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := events.NewHub(events.Config{})
		for range 100 {
			for pupil := range 40 {
				wantSend(t, h, "demo", fmt.Sprint("192.0.2.1\n", pupil), nil)
			}
			time.Sleep(100 * time.Millisecond)
		}
		wantSend(t, h, "demo", "192.0.2.1\nlate", nil)
		for i := range 5000 {
			_, _ = h.Send("demo", events.Draft{Text: "hello", Sender: fmt.Sprint("192.0.2.1\n", i%40)}) // most are refused
		}
		for i := range 400 {
			wantSend(t, h, "demo", fmt.Sprint("other", i), nil)
		}
	})
}

// One address cannot use up the logs by leaving a message in each under a new identity.
func TestLogsOfTheLargestSenderMakeRoom(t *testing.T) {
	t.Parallel()
	h := events.NewHub(events.Config{MaxRooms: 400})
	wantSend(t, h, "quiet", "ann", nil)
	for i := range 1000 {
		_, _ = h.Send(fmt.Sprint("loud", i), events.Draft{Text: "hello", Sender: fmt.Sprint("192.0.2.1\n", i)}) // it may be refused
	}
	wantSend(t, h, "new", "bob", nil)
	if state, _ := h.State("quiet"); len(state.Messages) != 1 {
		t.Errorf("got a history of %d messages, want 1", len(state.Messages))
	}
}
