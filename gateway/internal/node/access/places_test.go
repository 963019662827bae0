package access

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

func provedUser(identity string) Principal {
	return Principal{Identity: identity, TokenID: "token of " + identity}
}

// offer returns the labels of an offer to publish.
func (f *fixture) offer(identity, room, publication string) session.Labels {
	labels, done, err := f.Sessions.Admit(provedUser(identity), Target{Room: room, Publication: publication, Action: auth.Publish}, netip.Addr{}, nil)
	must(done, err)()
	return labels
}

// start starts the session of an offer, and returns its cause, which is empty while it runs.
func (f *fixture) start(labels session.Labels, connected bool) *diagnosis.Cause {
	cause := new(diagnosis.Cause)
	e := session.Event{Session: fmt.Sprintf("%p", cause), Labels: labels, Connected: func() bool { return connected }}
	e.Close = func(c diagnosis.Cause) {
		if *cause == "" {
			*cause, e.Cause = c, c
			f.Sessions.Ended(e)
		}
	}
	f.Sessions.Started(e)
	return cause
}

func TestFreePlaceInRoom(t *testing.T) {
	f := newFixture(t)
	live, takeover := f.start(f.offer("eve", "r", "live"), true), f.start(f.offer("eve", "r", "live"), false)
	first, second := f.start(f.offer("eve", "r", "idle"), false), f.start(f.offer("eve", "r", "idle"), false)
	if f.Sessions.FreePlaceInRoom(t.Context(), f.offer("eve", "r", "more")) || f.Sessions.FreePlaceInRoom(t.Context(), f.offer("ann", "other", "a")) {
		t.Error("a place was freed for its own holder, or for another room")
	}
	if !f.Sessions.FreePlaceInRoom(t.Context(), f.offer("ann", "r", "a")) || *first == "" || *second == "" || *live+*takeover != "" {
		t.Errorf("got the causes %q, %q, %q and %q, want only the idle publication ended", *first, *second, *live, *takeover)
	}
	slow := f.offer("bob", "r", "b")
	f.start(slow, false)
	for age, want := range []bool{false, true} {
		AdmissionOf(slow).started = time.Now().Add(-time.Duration(age) * staleOffer)
		if got := f.Sessions.FreePlaceInRoom(t.Context(), f.offer("ann", "r", "a")); got != want {
			t.Errorf("a tie: got %t, want %t", got, want)
		}
	}
}

func TestFreePlaceOnNode(t *testing.T) {
	f := newFixture(t)
	user := f.start(f.offer("bob", "r", "b"), false)
	for i := range manyUnconnectedPublishers - 1 {
		if f.Sessions.FreePlaceOnNode(t.Context(), f.offer("ann", "r", "a")) {
			t.Fatalf("a place was freed with only %d taken", i+1)
		}
		f.start(f.offer("eve", fmt.Sprint(i), "e"), false)
	}
	if f.Sessions.FreePlaceOnNode(t.Context(), f.offer("eve", "r", "e")) || !f.Sessions.FreePlaceOnNode(t.Context(), f.offer("ann", "r", "a")) || *user != "" {
		t.Error("want a place of the largest holder freed, and only for another caller")
	}
}

func TestRosterDisplacesOnlyUnusedPlaces(t *testing.T) {
	f := newFixture(t)
	var listed []string
	hold := func(identity string) (id string, done func()) {
		id, p := fmt.Sprint(identity, len(listed)), provedUser(identity)
		listed = append(listed, id)
		return id, f.Roster.Hold("r", id, p, p.Holder("r", netip.AddrFrom4([4]byte{198, 18, 0, byte(len(listed))})))
	}
	want := func(newcomer string, moderator bool, want string) {
		t.Helper()
		h := provedUser(newcomer).Holder("r", netip.Addr{})
		h.Moderator = moderator
		if got := f.Roster.Displaced("r", listed, h); got != want {
			t.Errorf("%s displaces %q, want %q", newcomer, got, want)
		}
	}
	first, _ := hold("eve")
	closed, done := hold("eve")
	want("ann", false, "")
	want("host", true, first)
	done()
	want("ann", false, closed)
	for range manyParticipants {
		hold("eve")
	}
	want("ann", false, first)
	want("eve", false, "")
	// A connected session keeps one participant listed, and an offer keeps none.
	for i := range manyParticipants + 1 {
		f.start(f.offer("eve", "r", fmt.Sprint("e", i)), i > 0)
	}
	want("ann", false, first)
	f.start(f.offer("eve", "r", "e"), true)
	want("ann", false, closed)
}
