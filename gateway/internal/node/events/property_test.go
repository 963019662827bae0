package events_test

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// modelClient is a client that may lose its connection.
type modelClient struct {
	replica
	listener *events.Listener // nil while disconnected
	lastID   string
}

// model is one room and the clients that read its events.
type model struct {
	hub     *events.Hub
	log     []events.Event // the current lifetime's events, from the sink
	clients []*modelClient
}

func newModel(small bool) *model {
	w := &model{clients: []*modelClient{{}, {}, {}}}
	cfg := events.Config{Sink: func(e events.Event) {
		if e.Seq == 1 {
			w.log = nil
		}
		w.log = append(w.log, e)
	}}
	if small {
		cfg.MaxEvents = 5
	}
	w.hub = events.NewHub(cfg)
	return w
}

func (w *model) connect(t *rapid.T, f *modelClient) {
	if f.listener != nil {
		return
	}
	l, err := w.hub.Listen("demo", f.lastID)
	if err != nil {
		t.Fatal(err)
	}
	f.listener = l
}

func (w *model) drop(f *modelClient) {
	if f.listener != nil {
		f.listener.Close()
		f.listener = nil
	}
}

// read applies up to n batches to a client.
func (w *model) read(t *rapid.T, f *modelClient, n int) {
	for ; f.listener != nil && n > 0; n-- {
		b, err := f.listener.Take()
		if err != nil {
			t.Fatal(err)
		}
		list, err := b.Events()
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range list {
			if err := f.take(e); err != nil {
				t.Fatal(err)
			}
			f.lastID = fmt.Sprintf("%s-%d", f.life, f.last)
		}
		if b.Ended {
			if !f.ended {
				t.Fatal("a log ended without room.ended")
			}
			w.drop(f)
			f.replica = replica{}
		}
		if b.More != nil {
			return
		}
	}
}

// TestStateMatchesReplayedLog performs random operations on a room. The room's state,
// the replay of its log and every client's replica must agree.
func TestStateMatchesReplayedLog(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newModel(rapid.Bool().Draw(t, "small"))
		names := rapid.SampledFrom([]string{"a", "b", "c", "d"})
		anyClient := rapid.SampledFrom(w.clients)
		publish := func(kind events.Type, data any) { w.hub.Publish("demo", kind, data) }
		publication := func(t *rapid.T) events.Publication {
			return events.Publication{
				Publication: names.Draw(t, "publication"), Session: names.Draw(t, "session"),
				Muted: events.Muted{Audio: rapid.Bool().Draw(t, "audio")},
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"join":    func(t *rapid.T) { publish(events.SessionJoined, session(names.Draw(t, "name"))) },
			"leave":   func(t *rapid.T) { publish(events.SessionLeft, session(names.Draw(t, "name"))) },
			"start":   func(t *rapid.T) { publish(events.PublicationStarted, publication(t)) },
			"stop":    func(t *rapid.T) { publish(events.PublicationStopped, publication(t)) },
			"mute":    func(t *rapid.T) { publish(events.PublicationMuted, publication(t)) },
			"quality": func(t *rapid.T) { publish(events.QualityChanged, events.Quality{Session: names.Draw(t, "name")}) },
			"program": func(t *rapid.T) {
				name := names.Draw(t, "name")
				publish(events.ProgramChanged, events.Program{Publication: &name})
			},
			"lock": func(t *rapid.T) { publish(events.RoomChanged, events.Settings{Locked: rapid.Bool().Draw(t, "locked")}) },
			"message": func(t *rapid.T) {
				if _, err := w.hub.Send("demo", events.Draft{Text: names.Draw(t, "text")}); err != nil {
					t.Fatal(err)
				}
			},
			"end":     func(*rapid.T) { w.hub.End("demo") },
			"sweep":   func(*rapid.T) { w.hub.Sweep(time.Now().Add(time.Hour)) },
			"connect": func(t *rapid.T) { w.connect(t, anyClient.Draw(t, "reader")) },
			"drop":    func(t *rapid.T) { w.drop(anyClient.Draw(t, "reader")) },
			"read":    func(t *rapid.T) { w.read(t, anyClient.Draw(t, "reader"), rapid.IntRange(1, 3).Draw(t, "batches")) },
			"":        func(t *rapid.T) { w.compare(t) },
		})
		for _, f := range w.clients {
			w.read(t, f, 1000) // finish the log of a room that has ended
			w.connect(t, f)
			w.read(t, f, 1000)
			if want, last := w.hub.State("demo"); stateJSON(f.State) != stateJSON(want) || f.last != last {
				t.Errorf("a reader has %s after %d, want %s after %d", stateJSON(f.State), f.last, stateJSON(want), last)
			}
			w.drop(f)
		}
	})
}

// compare checks the room's state against a replay of its log.
func (w *model) compare(t *rapid.T) {
	var f replica
	for _, e := range w.log {
		if err := f.take(e); err != nil {
			t.Fatal(err)
		}
	}
	if f.ended {
		f = replica{}
	}
	if got, last := w.hub.State("demo"); stateJSON(got) != stateJSON(f.State) || last != f.last {
		t.Fatalf("the room is %s after %d, want %s after %d", stateJSON(got), last, stateJSON(f.State), f.last)
	}
}
