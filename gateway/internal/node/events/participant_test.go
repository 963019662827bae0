package events_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

func joinOptions(id, lastID string) events.ListenOptions {
	return events.ListenOptions{LastID: lastID, Join: &events.Join{
		Participant: events.Participant{Participant: id}, Credential: events.Credential{Owner: "owner of " + id},
	}}
}

func listenWith(t *testing.T, h *events.Hub, o events.ListenOptions) *events.Listener {
	t.Helper()
	l, err := h.ListenWith("demo", o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

// joinAs returns the listener of a new participant, which has read its first events.
func joinAs(t *testing.T, h *events.Hub, id string) *events.Listener {
	t.Helper()
	l := listenWith(t, h, joinOptions(id, ""))
	takeAll(t, l)
	return l
}

// wantNext checks the events of the listener's next batch and returns them.
func wantNext(t *testing.T, l *events.Listener, want string) []events.Event {
	t.Helper()
	b, err := l.Take()
	if err != nil {
		t.Fatal(err)
	}
	list, err := b.Events()
	if err != nil {
		t.Fatal(err)
	}
	if got := types(list); got != want {
		t.Fatalf("got %q, want %q", got, want)
	}
	return list
}

func signal(h *events.Hub, from, to, text string) error {
	_, err := h.Send("demo", events.Draft{From: from, To: to, Text: text})
	return err
}

func wantError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}

func TestParticipantID(t *testing.T) {
	const key = "0123456789abcdef"
	seen := map[string]bool{}
	for _, in := range []struct {
		room, identity string
		claimed        bool
		key            string
	}{{"a", "ann", false, key}, {"b", "ann", false, key}, {"a", "bob", false, key}, {"a", "ann", true, key}, {"a", "ann", false, key + "0"}} {
		id, err := events.ParticipantID(in.room, in.identity, in.claimed, in.key)
		if err != nil || seen[id] {
			t.Errorf("%+v: got %q, %v, want a new id", in, id, err)
		}
		seen[id] = true
	}
	for _, bad := range []string{"", key[1:], key + " ", key + "\n", strings.Repeat(key, 5)} {
		if _, err := events.ParticipantID("a", "ann", false, bad); err == nil {
			t.Errorf("the key %q was accepted", bad)
		}
	}
}

func TestParticipantGrace(t *testing.T) {
	h := events.NewHub(events.Config{})
	watcher := listen(t, h, "")
	takeAll(t, watcher)
	ann := listenWith(t, h, joinOptions("ann", ""))
	wantNext(t, ann, "0 participant.self, 1 snapshot")
	ann.Close()
	h.Sweep(time.Now())
	ann = listenWith(t, h, joinOptions("ann", "1"))
	wantNext(t, ann, "0 participant.self")
	h.Sweep(time.Now().Add(time.Minute))
	wantNext(t, watcher, "1 participant.joined")

	again := listenWith(t, h, joinOptions("ann", "1"))
	ann.Close() // the replaced stream must not take the participant with it
	h.Sweep(time.Now().Add(time.Minute))
	wantNext(t, watcher, "")
	again.Close()
	h.Sweep(time.Now().Add(6 * time.Second))
	if left, _ := read[events.Participant](wantNext(t, watcher, "2 participant.left")[0]); left.Cause != events.CauseTimeout {
		t.Errorf("got %+v, want a timeout", left)
	}
}

func TestRemovedParticipantLearnsNothingMore(t *testing.T) {
	h := events.NewHub(events.Config{})
	ann := joinAs(t, h, "ann")
	if credential, err := h.Remove("demo", "ann", events.CauseKicked); err != nil || credential.Owner != "owner of ann" {
		t.Fatalf("got %+v, %v", credential, err)
	}
	wantError(t, signal(h, "", "", "later"), nil)
	wantError(t, h.Notify("demo", events.Notice{Type: "later", Data: struct{}{}}), nil)
	wantNext(t, ann, "2 participant.left")
	wantError(t, signal(h, "ann", "", "still here"), events.ErrNotParticipant)
	_, err := h.Remove("demo", "ann", events.CauseKicked)
	wantError(t, err, events.ErrNoParticipant)
}

func TestParticipantState(t *testing.T) {
	h := events.NewHub(events.Config{})
	ann := joinAs(t, h, "ann")
	for _, step := range []struct{ patch, want string }{
		{`{"hand":true, "a":{"b":1}}`, `{"a":{"b":1},"hand":true}`},
		{`{"a":{"c":2}}`, `{"a":{"c":2},"hand":true}`},
		{`{"hand":null}`, `{"a":{"c":2}}`},
		{`{"hand":null}`, `{"a":{"c":2}}`},
	} {
		if p, err := h.SetState("demo", "ann", []byte(step.patch), ""); err != nil || string(p.State) != step.want {
			t.Errorf("%s: got %s, %v, want %s", step.patch, p.State, err, step.want)
		}
	}
	for _, patch := range []string{`[]`, `null`, `{`, `{"n":1e999}`, "{\"a\":\"\xff\"}", `{"x":"` + strings.Repeat("x", events.MaxState-10) + `"}`} {
		if _, err := h.SetState("demo", "ann", []byte(patch), ""); !errors.As(err, new(*events.DraftError)) {
			t.Errorf("%.20s: got %v, want a DraftError", patch, err)
		}
	}
	wantNext(t, ann, "2 participant.changed, 3 participant.changed, 4 participant.changed")
	late, _ := read[events.Beginning](wantNext(t, listen(t, h, ""), "4 snapshot")[0])
	if len(late.Participants) != 1 || string(late.Participants[0].State) != `{"a":{"c":2}}` {
		t.Errorf("a late listener got %+v", late.Participants)
	}
}

func TestAddressedMessageReachesOnlyItsAddressee(t *testing.T) {
	const secret = "v=0 secret"
	var others []events.Event
	h := events.NewHub(events.Config{Sink: func(e events.Event) { others = append(others, e) }})
	ann, bob, eve := joinAs(t, h, "ann"), joinAs(t, h, "bob"), joinAs(t, h, "eve")
	plain, moderator := listen(t, h, ""), listenWith(t, h, events.ListenOptions{Transient: true, Moderator: true})
	wantError(t, signal(h, "ann", "", "before"), nil)
	wantError(t, signal(h, "ann", "bob", secret), nil)
	wantError(t, signal(h, "ann", "", "after"), nil)

	got := wantNext(t, bob, "3 participant.joined, 4 message, 0 message, 5 message")
	if m, _ := read[events.Message](got[2]); m.From != "ann" || m.To != "bob" || m.Text != secret {
		t.Errorf("got %+v", m)
	}
	for _, l := range []*events.Listener{ann, eve, plain, moderator, listen(t, h, ""), listen(t, h, "0"), listenWith(t, h, joinOptions("new", "0"))} {
		list, _ := takeAll(t, l)
		others = append(others, list...)
	}
	var followed []json.RawMessage
	errStop := errors.New("stop")
	wantError(t, h.FollowMessages(t.Context(), "demo", "0", func(b events.MessageBatch) error { followed = b.Messages; return errStop }), errStop)
	moved, _ := h.MoveOut("demo")
	if text, err := json.Marshal([]any{others, followed, moved}); err != nil || strings.Contains(string(text), secret) || !strings.Contains(string(text), "after") {
		t.Errorf("the others got %s, %v", text, err)
	}
}

func TestParticipantLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := events.NewHub(events.Config{})
		joinAs(t, h, "ann")
		bob := joinAs(t, h, "bob")
		wantError(t, signal(h, "ann", "nobody", "x"), events.ErrNoParticipant)
		wantError(t, signal(h, "", "bob", "x"), events.ErrNotParticipant)
		count := func(d events.Draft) (n int) {
			time.Sleep(time.Minute)
			takeAll(t, bob)
			for ; ; n++ {
				if _, err := h.Send("demo", d); err != nil {
					wantError(t, err, events.ErrTooManyMessages)
					return n
				}
			}
		}
		offer := []byte(`"` + strings.Repeat("x", events.MaxAddressedBody-2) + `"`)
		if small, large := count(events.Draft{From: "ann", To: "bob", Text: "x"}), count(events.Draft{From: "ann", To: "bob", Kind: "offer", Body: offer}); small != 200 || large != 5 {
			t.Errorf("got bursts of %d small and %d large messages, want 200 by rate and 5 by the inbox's size", small, large)
		}

		fill := func(owner string) int {
			for n := 0; ; n++ {
				o := joinOptions(fmt.Sprint(owner, n), "")
				o.Join.Credential.Owner = owner
				l, err := h.ListenWith("demo", o)
				if err != nil {
					wantError(t, err, events.ErrTooManyParticipants)
					return n
				}
				l.Close()
			}
		}
		if own, all := fill("eve"), fill(""); own != 20 || 2+own+all != events.MaxParticipants {
			t.Errorf("got %d participants of one owner and %d more", own, all)
		}
	})
}

func TestParticipantsMoveWithTheLog(t *testing.T) {
	from, to := events.NewHub(events.Config{}), events.NewHub(events.Config{})
	joinAs(t, from, "ann")
	joinAs(t, from, "bob").Close()
	_, err := from.SetState("demo", "bob", []byte(`{"hand":true}`), "")
	wantError(t, err, nil)
	wantError(t, signal(from, "ann", "bob", "before the move"), nil)
	joinAs(t, to, "ann") // both reach the new owner before the log does
	joinAs(t, to, "early")
	moveLog(t, from, to)
	wantError(t, signal(to, "ann", "bob", "after the move"), nil)

	wantNext(t, listenWith(t, to, joinOptions("bob", "2")), "0 participant.self, 3 participant.changed, 0 message, 4 participant.joined, 0 message")
	if !to.HasParticipant("demo", "", "owner of early") || !to.HasParticipant("demo", "", "owner of ann") {
		t.Error("a credential was lost")
	}
	to.Sweep(time.Now().Add(11 * time.Second))
	if left := to.Participants("demo"); len(left) != 1 || string(left[0].State) != `{"hand":true}` {
		t.Errorf("got %+v, want only the participant that reconnected, with its state", left)
	}
}

func TestNotices(t *testing.T) {
	h := events.NewHub(events.Config{})
	observed := 0
	h.Observe(func(string) { observed++ })
	plain := listen(t, h, "")
	takeAll(t, plain)
	if h.HasTransientListeners("demo") || observed != 0 {
		t.Error("a plain listener was reported")
	}
	ann := joinAs(t, h, "ann")
	if !h.HasTransientListeners("demo") || observed != 1 {
		t.Errorf("got %d calls of the observer, want 1", observed)
	}
	notify := func(n events.Notice, value int) {
		n.Data = map[string]int{"n": value}
		wantError(t, h.Notify("demo", n), nil)
	}
	level := events.Notice{Type: "level", Field: "level"}
	notify(level, 1)
	notify(level, 2)
	notify(events.Notice{Type: "queue", Field: "queue", Moderators: true}, 3)
	if got := wantNext(t, ann, "0 level")[0]; string(got.Data) != `{"n":2}` {
		t.Errorf("got %s, want the latest value", got.Data)
	}
	notify(level, 2)
	wantNext(t, ann, "")
	wantNext(t, plain, "1 participant.joined")
	snapshot := string(wantNext(t, listenWith(t, h, events.ListenOptions{Transient: true}), "1 snapshot, 0 level")[0].Data)
	if !strings.Contains(snapshot, `"level":{"n":2}`) || strings.Contains(snapshot, "queue") {
		t.Errorf("got the snapshot %s", snapshot)
	}
	if resumed, _ := takeAll(t, listenWith(t, h, events.ListenOptions{LastID: "1", Transient: true, Moderator: true})); len(resumed) != 2 {
		t.Errorf("a moderator resumed with %s, want both kept notices", types(resumed))
	}
}

// FuzzState checks that any patch is refused or leaves a small JSON object.
func FuzzState(f *testing.F) {
	for _, seed := range []string{`{"a":1}`, `{"a":null}`, ` {"\ud800":"<"}`, `[]`, ``} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, patch []byte) {
		h := events.NewHub(events.Config{})
		joinAs(t, h, "ann")
		_, err := h.SetState("demo", "ann", patch, "")
		if err != nil && !errors.As(err, new(*events.DraftError)) {
			t.Fatal(err)
		}
		if state := h.Participants("demo")[0].State; len(state) > events.MaxState || !json.Valid(state) || state[0] != '{' {
			t.Errorf("got the state %s", state)
		}
	})
}

func TestRenamingIsRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, o := events.NewHub(events.Config{}), joinOptions("ann", "")
		o.Join.Sender = "ann"
		for i := range 60 {
			o.Join.Participant.Name = fmt.Sprint(i)
			listenWith(t, h, o)
		}
		listenWith(t, h, o) // nothing changes
		o.Join.Participant.Name = "another"
		_, err := h.ListenWith("demo", o)
		wantError(t, err, events.ErrTooManyMessages)
	})
}

// Its participants would otherwise pass the lock of the next call.
func TestEndingRoomHasNoParticipant(t *testing.T) {
	h := events.NewHub(events.Config{})
	t.Cleanup(h.Close)
	joinAs(t, h, "ann")
	h.Publish("demo", events.SessionJoined, events.Session{Session: "s"})
	h.End("demo")
	if !h.Ending("demo") || h.HasParticipant("demo", "ann", "") {
		t.Error("want an ending room without participants")
	}
}
