package events_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// moveLog moves the log of the room "demo" from one hub to another, through JSON.
func moveLog(t *testing.T, from, to *events.Hub) {
	t.Helper()
	m, found := from.MoveOut("demo")
	if !found {
		t.Fatal("there is no log to move")
	}
	text, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	var back events.Moved
	if err := json.Unmarshal(text, &back); err != nil {
		t.Fatal(err)
	}
	if err := to.MoveIn(back); err != nil {
		t.Fatal(err)
	}
}

// A listener that follows the log to another hub receives every event once.
func TestMovedLogContinues(t *testing.T) {
	var delivered [2][]events.Event
	hubs := [2]*events.Hub{}
	for i := range hubs {
		hubs[i] = events.NewHub(events.Config{Sink: func(e events.Event) { delivered[i] = append(delivered[i], e) }})
	}
	l := listen(t, hubs[0], "")
	takeAll(t, l)
	hubs[0].Publish("demo", events.SessionJoined, session("a"))
	hubs[0].Publish("demo", events.SessionJoined, session("b"))
	if _, err := hubs[0].Send("demo", events.Draft{Text: "hello"}); err != nil {
		t.Fatal(err)
	}
	before, _ := hubs[0].State("demo")
	moveLog(t, hubs[0], hubs[1])
	batch, err := l.Take()
	if err != nil || !batch.Moved || batch.Ended {
		t.Errorf("got moved %t, ended %t, %v, want only moved", batch.Moved, batch.Ended, err)
	}
	if got, err := batch.Events(); err != nil || types(got) != "1 session.joined, 2 session.joined, 3 message" {
		t.Errorf("got %s, %v before the move", types(got), err)
	}
	after, seq := hubs[1].State("demo")
	if stateJSON(after) != stateJSON(before) || seq != 3 {
		t.Errorf("got %s at %d, want %s at 3", stateJSON(after), seq, stateJSON(before))
	}
	hubs[1].Publish("demo", events.SessionLeft, session("a"))
	got, _ := takeAll(t, listen(t, hubs[1], "1"))
	wantTypes(t, got, "2 session.joined, 3 message, 4 session.left")
	wantTypes(t, delivered[0], "1 session.joined, 2 session.joined, 3 message")
	wantTypes(t, delivered[1], "4 session.left")
	if got := hubs[0].Stats().Rooms; got != 0 {
		t.Errorf("got %d logs in the old hub, want 0", got)
	}
}

// An event ID stays valid in the new hub, because the log keeps its Life.
func TestIDsOutliveTheMove(t *testing.T) {
	from, to := events.NewHub(events.Config{}), events.NewHub(events.Config{})
	from.Publish("demo", events.SessionJoined, session("a"))
	m, _ := from.MoveOut("demo")
	if err := to.MoveIn(m); err != nil {
		t.Fatal(err)
	}
	to.Publish("demo", events.SessionJoined, session("b"))
	got, _ := takeAll(t, listen(t, to, m.Life+"-1"))
	wantTypes(t, got, "2 session.joined")
	if got, _ := takeAll(t, listen(t, to, "another-1")); len(got) != 1 || got[0].Type != events.Snapshot {
		t.Errorf("got %s for the id of another log, want a snapshot", types(got))
	}
}

// Events published in the new hub before the move are appended to the moved log.
func TestEarlyEventsComeAfterTheLog(t *testing.T) {
	var delivered []events.Event
	from, to := events.NewHub(events.Config{}), events.NewHub(events.Config{Sink: func(e events.Event) { delivered = append(delivered, e) }})
	from.Publish("demo", events.SessionJoined, session("a"))
	early := listen(t, to, "")
	takeAll(t, early)
	to.Publish("demo", events.SessionJoined, session("b"))
	moveLog(t, from, to)
	got, _ := takeAll(t, listen(t, to, "0"))
	wantTypes(t, got, "1 session.joined, 2 session.joined")
	if s, _ := to.State("demo"); len(s.Sessions) != 2 || s.Sessions[0].Session != "a" {
		t.Errorf("got %+v, want a and b", s.Sessions)
	}
	if b, err := early.Take(); err != nil || !b.Moved {
		t.Errorf("the early listener was not told to reconnect: %v", err)
	}
	wantTypes(t, delivered, "1 session.joined")
}

func TestInvalidMoves(t *testing.T) {
	h := events.NewHub(events.Config{})
	if _, found := h.MoveOut("demo"); found {
		t.Error("MoveOut returned a log that does not exist")
	}
	joined := func(seq uint64, room string) events.Event {
		return events.Event{Seq: seq, Room: room, Type: events.SessionJoined, Data: json.RawMessage(`{}`)}
	}
	for name, m := range map[string]events.Moved{
		"no room":      {Life: "x"},
		"no life":      {Room: "demo"},
		"a gap":        {Room: "demo", Life: "x", Seq: 3, Events: []events.Event{joined(1, "demo"), joined(3, "demo")}},
		"another room": {Room: "demo", Life: "x", Seq: 1, Events: []events.Event{joined(1, "other")}},
		"too many":     {Room: "demo", Life: "x", Seq: 1, Events: []events.Event{joined(0, "demo"), joined(1, "demo")}},
	} {
		if err := h.MoveIn(m); err == nil {
			t.Errorf("%s: MoveIn accepted an invalid log", name)
		}
	}
	if got := h.Stats().Rooms; got != 0 {
		t.Errorf("got %d logs, want 0", got)
	}
}

func TestDecode(t *testing.T) {
	program := "main"
	for kind, data := range map[events.Type]any{
		events.SessionLeft:      events.Session{Session: "a", Cause: "kicked"},
		events.PublicationMuted: events.Publication{Publication: "main", Muted: events.Muted{Audio: true}},
		events.LayerChanged:     events.Layer{Session: "a", RID: "h"},
		events.QualityChanged:   events.Quality{Session: "a", State: "live"},
		events.RoomChanged:      events.Settings{Locked: true},
		events.MessageSent:      events.Message{ID: "1", Kind: "chat"},
		events.ProgramChanged:   events.Program{Publication: &program},
	} {
		text, err := json.Marshal(data)
		if err != nil {
			t.Fatal(err)
		}
		got, err := events.Decode(kind, text)
		again, _ := json.Marshal(got)
		if err != nil || string(again) != string(text) {
			t.Errorf("%s: got %s, %v, want %s", kind, again, err, text)
		}
	}
	for _, kind := range []events.Type{"snapshot", "room.ended", "nonsense"} {
		if _, err := events.Decode(kind, json.RawMessage("{}")); err == nil {
			t.Errorf("Decode accepted the type %s", kind)
		}
	}
	if _, err := events.Decode(events.SessionJoined, json.RawMessage("[")); err == nil || !strings.Contains(err.Error(), "session.joined") {
		t.Errorf("got %v", err)
	}
}
