//go:build e2e

package access_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestAccessGuestCannotTakePublications(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		host, impostor, guest := fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Publish)), b.Guest("host"), b.Guest("g")
		b.Publish("main", host, "host")
		b.Offer("publication-busy", "/whip/demo", impostor)
		b.Offer("publication-reserved", "/whip/demo/chair", guest)
		b.Offer("publication-reserved", "/whip/demo/chair-screen", guest)

		idle := b.Offer("", "/whip/demo/stage", host)
		b.Offer("publication-busy", "/whip/demo/stage", guest)
		b.Call("", "DELETE", idle, "", "")
		b.Offer("publication-busy", "/whip/demo/stage", guest)
		b.Offer("", "/whip/demo/stage", host)

		// An offer for a free name must not replace the host by connecting later.
		early := b.Offer("", "/whip/demo/slides", impostor)
		b.Offer("", "/whip/demo/slides", host)
		b.WantCause(early, "publication-busy")

		squatter := b.Offer("", "/whip/demo/g", impostor)
		b.Offer("", "/whip/demo/g", guest)
		b.WantCause(squatter, "publication-busy")
		b.Offer("publication-busy", "/whip/demo/g", impostor)
		b.Offer("", "/whip/demo/g", guest) // it reconnects
		b.Set(`{"conflict":"replace"}`)
		b.Offer("", "/whip/demo/g", impostor)
		b.Offer("publication-busy", "/whip/demo", impostor)
	})
}

func TestAccessOneGuestCannotFillARoom(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	b.Set(`{"max_publications":4,"max_viewers":5}`)
	greedy, other := b.Guest("g"), b.Guest("h")
	for range 5 { // refused offers hold nothing
		b.Node.ProbeOffer(t, "/whep/demo", greedy)
	}
	b.Offer("", "/whip/demo/a", greedy)
	b.Offer("", "/whip/demo/b", greedy)
	b.Offer("too-many-sessions", "/whip/demo/c", greedy)
	for range 3 {
		b.Offer("", "/whep/demo", greedy)
	}
	b.Offer("too-many-sessions", "/whep/demo", b.Join(greedy, `{}`))
	b.Offer("", "/whip/demo/h", other)
	b.Offer("", "/whep/demo", other)
}

func TestAccessConnectedCamerasAreNotLimitedAsOffers(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		b.Set(`{"max_publications":3}`)
		guest := b.Guest("g")
		for i := range 3 {
			b.Publish(fmt.Sprint("camera", i), guest, "g")
		}
	})
}

// afterOffer runs a function before the client sees the response to its offer.
type afterOffer struct {
	next http.RoundTripper
	run  func()
}

func (a afterOffer) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPost {
		defer a.run()
	}
	return a.next.RoundTrip(r)
}

func TestAccessMuteFollowsTheParticipant(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	guest := b.Guest("g")
	mute := func(name string, video bool) {
		b.Call("", "PATCH", "/v1/rooms/demo/publications/"+name, "moderate-key", fmt.Sprintf(`{"muted":{"video":%t}}`, video))
	}
	want := func(pub fixture.LivePublication, video bool) {
		t.Helper()
		if pub.Muted.Video != video || pub.Muted.Audio {
			t.Fatalf("got %+v, want video muted: %t", pub, video)
		}
	}
	b.Publish("g", guest, "g")
	// The mute arrives between the answer and the connection.
	client := &http.Client{Transport: afterOffer{b.Node.Client.Transport, func() { mute("g", true) }}}
	want(b.PublishWith("early", gatewaytest.Way{Token: guest, HTTP: client}, "g"), true)
	want(b.Publish("main", guest, "g"), true)
	b.Set(`{"conflict":"replace"}`)
	want(b.Publish("main", "publish-key", "key-"), false)
	mute("g", false)
	want(b.Publish("g-screen", guest, "g"), false)
	mute("main", true) // several encoders may share a static key
	want(b.Publish("second", "publish-key", "key-"), false)
}

func TestAccessMuteSurvivesRestart(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		data := func(c *gateway.Config) { c.Data = dir }
		b := fixture.StartRoom(t, data)
		b.Publish("main", "publish-key", "key-")
		b.Call("", "PATCH", "/v1/rooms/demo/publications/main", "moderate-key", `{"muted":{"video":true}}`)
		if err := b.Node.Stop(); err != nil {
			t.Fatal(err)
		}
		b.Node = fixture.Start(t, fixture.WithKeys(t), data)
		if pub := b.Publish("main", "publish-key", "key-"); !pub.Muted.Video {
			t.Errorf("got %+v, want the video muted", pub)
		}
	})
}

// After a move, the room's sessions are on another node than its owner.
func TestAccessRulesHoldAfterAMove(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithKeys(t))
		b := fixture.Room{T: t, Node: nodes[0]}
		b.Node.CreateRoom(t, "all-admin-key", fixture.DemoRoomJSON)
		inside, outside, impostor := b.Guest("ann"), b.Guest("ann"), b.Guest("host")
		b.Publish("main", fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Publish)), "host")
		b.Publish("ann", inside, "ann")
		b.Call("", "PATCH", "/v1/rooms/demo/publications/ann", "moderate-key", `{"muted":{"video":true}}`)
		next := nodes[1]
		if b.Node.OwnerOf("demo") == next.Name() {
			next = nodes[2]
		}
		gatewaytest.Eventually(t, "the room has moved", func() bool {
			return b.Node.DoJSON(t, "POST", "/v1/rooms/demo/move", "all-admin-key", `{"to":"`+next.Name()+`"}`).StatusCode < http.StatusBadRequest &&
				next.OwnerOf("demo") == next.Name()
		})
		b.Node = next
		b.Offer("publication-busy", "/whip/demo", impostor)
		b.Set(`{"locked":true}`)
		b.Offer("room-locked", "/whep/demo", outside)
		if pub := b.Publish("ann-screen", inside, "ann"); !pub.Muted.Video {
			t.Errorf("got %+v, want the video muted", pub)
		}
	})
}
