package events_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

var eve = events.Viewer{Identity: "eve"}

func watching(id string, v events.Viewer) events.Session {
	return events.Session{Session: id, Role: "viewer", Identity: v.Identity, Name: v.Name, Claimed: v.Claimed}
}

// joinWith opens the stream of a participant whose id is its identity.
func joinWith(t *testing.T, h *events.Hub, id string, grants ...string) {
	t.Helper()
	o := joinOptions(id, "")
	o.Join.Participant.Identity = id
	o.Join.Participant.Grants = grants
	listenWith(t, h, o)
}

// textOf returns the types and data of a listener's waiting events.
func textOf(t *testing.T, l *events.Listener) (text string) {
	t.Helper()
	list, _ := takeAll(t, l)
	for _, e := range list {
		text += fmt.Sprintf("%s %s\n", e.Type, e.Data)
	}
	return text
}

func TestAudienceIsHiddenFromAViewer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, next := events.NewHub(events.Config{}), events.NewHub(events.Config{})
		live := listenWith(t, h, events.ListenOptions{Viewer: &eve})
		takeAll(t, live)
		for id, v := range map[string]events.Viewer{
			"own": eve, "secret-1": {Identity: "secret"}, "secret-2": {Identity: "secret"}, "secret-anonymous": {},
			"secret-guest": {Identity: "eve", Claimed: true}, "secret-shared-token": {Identity: "eve", Name: "Other"},
		} {
			h.Publish("demo", events.SessionJoined, watching(id, v))
			h.Publish("demo", events.LayerChanged, events.Layer{Session: id})
			h.Publish("demo", events.QualityChanged, events.Quality{Session: id, Role: "viewer"})
		}
		h.Publish("demo", events.SessionLeft, watching("secret-2", events.Viewer{Identity: "secret"}))
		h.Publish("demo", events.SessionJoined, events.Session{Session: "camera", Role: "publisher", Identity: "ann"})
		h.Publish("demo", events.SessionJoined, watching("secret-of-ann", events.Viewer{Identity: "ann"}))
		joinWith(t, h, "secret", "subscribe")
		joinWith(t, h, "chair", "moderate")
		if _, err := h.SetState("demo", "secret", []byte(`{"hand":1}`), ""); err != nil {
			t.Fatal(err)
		}
		h.Sweep(time.Now())

		takeAll(t, listen(t, h, "")) // its snapshot is cached
		seen := map[string]string{"live": textOf(t, live)}
		read := func(name string, h *events.Hub) {
			seen[name+"snapshot"] = textOf(t, listenWith(t, h, events.ListenOptions{Viewer: &eve}))
			seen[name+"replay"] = textOf(t, listenWith(t, h, events.ListenOptions{Viewer: &eve, LastID: "0"}))
			if all := textOf(t, listen(t, h, "")); !strings.Contains(all, "secret-1") || strings.Contains(all, "unlisted") {
				t.Errorf("another listener got %s, want the whole audience", all)
			}
		}
		read("", h)
		moved, _ := h.MoveOut("demo")
		if err := next.MoveIn(moved); err != nil {
			t.Fatal(err)
		}
		read("moved ", next)

		for name, text := range seen {
			if strings.Contains(text, "secret") {
				t.Errorf("%s: got a member of the audience in\n%s", name, text)
			}
			wanted := []string{`"own"`, `"camera"`, `"chair"`, `"unlisted":3`} // secret, the anonymous viewer and the guest
			if !strings.HasSuffix(name, "snapshot") {
				wanted = append(wanted, "layer.changed", "quality.changed")
			}
			for _, want := range wanted {
				if !strings.Contains(text, want) {
					t.Errorf("%s: got no %s in\n%s", name, want, text)
				}
			}
		}
	})
}

func TestGrantsListAParticipantForViewers(t *testing.T) {
	h := events.NewHub(events.Config{})
	l := listenWith(t, h, events.ListenOptions{Viewer: &eve})
	takeAll(t, l)
	joinWith(t, h, "bob", "subscribe")
	wantNext(t, l, "")
	joinWith(t, h, "bob", "publish", "subscribe")
	wantNext(t, l, "2 participant.joined")
	joinWith(t, h, "bob", "subscribe")
	wantNext(t, l, "3 participant.left")
}

func TestViewerWithoutIdentitySeesItself(t *testing.T) {
	h := events.NewHub(events.Config{})
	joinAs(t, h, "secret")
	o := joinOptions("own", "")
	o.Viewer = &events.Viewer{}
	l := listenWith(t, h, o)
	if text := textOf(t, l); strings.Contains(text, "secret") || !strings.Contains(text, `"participants":[{"participant":"own"`) || !strings.Contains(text, `"unlisted":1`) {
		t.Errorf("got %s, want itself and one unlisted person", text)
	}
	if _, err := h.Remove("demo", "own", events.CauseKicked); err != nil {
		t.Fatal(err)
	}
	wantNext(t, l, "3 participant.left")
}

func TestUnlistedCountHasABoundedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := events.NewHub(events.Config{})
		go h.Run(t.Context())
		l := listenWith(t, h, events.ListenOptions{Viewer: &eve})
		takeAll(t, l)
		var got []events.Event
		for i := range 500 {
			if i < 250 {
				h.Publish("demo", events.SessionJoined, watching(fmt.Sprint(i), events.Viewer{}))
			}
			time.Sleep(10 * time.Millisecond)
			list, _ := takeAll(t, l)
			got = append(got, list...)
		}
		wantTypes(t, got, "0 unlisted.changed, 0 unlisted.changed, 0 unlisted.changed")
		var last struct{ Unlisted int }
		if err := json.Unmarshal(got[len(got)-1].Data, &last); err != nil || last.Unlisted != 250 {
			t.Errorf("got %d (%v) in the end, want 250", last.Unlisted, err)
		}
	})
}
