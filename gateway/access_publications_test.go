package gateway_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestAccessGuestCannotTakePublications(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	host, impostor, guest := mint(t, claimsWith("host", "demo", auth.Publish)), b.guest("host"), b.guest("g")
	b.publish("main", host, "host")
	b.offer("publication-busy", "/whip/demo", impostor)
	b.offer("publication-reserved", "/whip/demo/chair", guest)
	b.offer("publication-reserved", "/whip/demo/chair-screen", guest)

	idle := b.offer("", "/whip/demo/stage", host)
	b.offer("publication-busy", "/whip/demo/stage", guest)
	b.call("", "DELETE", idle, "", "")
	b.offer("publication-busy", "/whip/demo/stage", guest)
	b.offer("", "/whip/demo/stage", host)

	// An offer for a free name must not replace the host by connecting later.
	early := b.offer("", "/whip/demo/slides", impostor)
	b.offer("", "/whip/demo/slides", host)
	b.wantCause(early, "publication-busy")

	squatter := b.offer("", "/whip/demo/g", impostor)
	b.offer("", "/whip/demo/g", guest)
	b.wantCause(squatter, "publication-busy")
	b.offer("publication-busy", "/whip/demo/g", impostor)
	b.offer("", "/whip/demo/g", b.guest("g")) // a guest reconnects
	b.set(`{"conflict":"replace"}`)
	b.offer("", "/whip/demo/g", impostor)
	b.offer("publication-busy", "/whip/demo", impostor)
}

func TestAccessOneGuestCannotFillARoom(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	b.set(`{"max_publications":4,"max_viewers":5}`)
	greedy, other := b.guest("g"), b.guest("h")
	for range 5 { // refused offers hold nothing
		b.n.probeOffer(t, "/whep/demo", greedy)
	}
	b.offer("", "/whip/demo/a", greedy)
	b.offer("", "/whip/demo/b", greedy)
	b.offer("too-many-sessions", "/whip/demo/c", greedy)
	for range 3 {
		b.offer("", "/whep/demo", greedy)
	}
	b.offer("too-many-sessions", "/whep/demo", b.join(greedy, `{}`))
	b.offer("", "/whip/demo/h", other)
	b.offer("", "/whep/demo", other)
}

func TestAccessConnectedCamerasAreNotLimitedAsOffers(t *testing.T) {
	t.Parallel()
	b := startRoomFixture(t)
	b.set(`{"max_publications":3}`)
	guest := b.guest("g")
	for i := range 3 {
		b.publish(fmt.Sprint("camera", i), guest, "g")
	}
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
	b := startRoomFixture(t)
	guest := b.guest("g")
	mute := func(name string, video bool) {
		b.call("", "PATCH", "/v1/rooms/demo/publications/"+name, "moderate-key", fmt.Sprintf(`{"muted":{"video":%t}}`, video))
	}
	want := func(pub livePublication, video bool) {
		t.Helper()
		if pub.Muted.Video != video || pub.Muted.Audio {
			t.Fatalf("got %+v, want video muted: %t", pub, video)
		}
	}
	b.publish("g", guest, "g")
	// The mute arrives between the answer and the connection.
	client := &http.Client{Transport: afterOffer{b.n.Client.Transport, func() { mute("g", true) }}}
	want(b.publishWith("early", gatewaytest.Way{Token: guest, HTTP: client}, "g"), true)
	want(b.publish("main", guest, "g"), true)
	b.set(`{"conflict":"replace"}`)
	want(b.publish("main", "publish-key", "key-"), false)
	mute("g", false)
	want(b.publish("g-screen", guest, "g"), false)
	mute("main", true) // several encoders may share a static key
	want(b.publish("second", "publish-key", "key-"), false)
}

func TestAccessMuteSurvivesRestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	data := func(c *gateway.Config) { c.Data = dir }
	b := startRoomFixture(t, data)
	b.publish("main", "publish-key", "key-")
	b.call("", "PATCH", "/v1/rooms/demo/publications/main", "moderate-key", `{"muted":{"video":true}}`)
	if err := b.n.Stop(); err != nil {
		t.Fatal(err)
	}
	b.n = start(t, withKeys(t), data)
	if pub := b.publish("main", "publish-key", "key-"); !pub.Muted.Video {
		t.Errorf("got %+v, want the video muted", pub)
	}
}

// After a move, the room's sessions are on another node than its owner.
func TestAccessRulesHoldAfterAMove(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 3, withKeys(t))
		b := roomFixture{t, nodes[0]}
		b.n.createRoom(t, "all-admin-key", demoRoomJSON)
		inside, outside, impostor := b.guest("ann"), b.guest("ann"), b.guest("host")
		b.publish("main", mint(t, claimsWith("host", "demo", auth.Publish)), "host")
		b.publish("ann", inside, "ann")
		b.call("", "PATCH", "/v1/rooms/demo/publications/ann", "moderate-key", `{"muted":{"video":true}}`)
		next := nodes[1]
		if b.n.OwnerOf("demo") == next.Name() {
			next = nodes[2]
		}
		gatewaytest.Eventually(t, "the room has moved", func() bool {
			return b.n.doJSON(t, "POST", "/v1/rooms/demo/move", "all-admin-key", `{"to":"`+next.Name()+`"}`).StatusCode < http.StatusBadRequest &&
				next.OwnerOf("demo") == next.Name()
		})
		b.n = next
		b.offer("publication-busy", "/whip/demo", impostor)
		b.set(`{"locked":true}`)
		b.offer("room-locked", "/whep/demo", outside)
		if pub := b.publish("ann-screen", inside, "ann"); !pub.Muted.Video {
			t.Errorf("got %+v, want the video muted", pub)
		}
	})
}
