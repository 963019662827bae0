package gateway_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func behindLocalProxy(c *gateway.Config) {
	c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
}

func forwardedFor(host int) []string {
	return []string{"X-Forwarded-For", fmt.Sprintf("198.18.%d.%d", host/256, host%256)}
}

// offerFrom posts an offer that never connects, and returns the response.
func (b roomFixture) offerFrom(host int, path, token, sdp string) response {
	b.t.Helper()
	return b.n.do(b.t, "POST", path, append(append(bearerOf(token), "Content-Type", "application/sdp"), forwardedFor(host)...), sdp)
}

// testPlacesAreShared lets one caller take every place of a kind, and then another enter.
func testPlacesAreShared(t *testing.T) {
	for name, test := range map[string]func(*testing.T){
		"sessions of a room": testPlacesInARoom, "sessions on an edge": testPlacesOnAnEdge,
		"one address and one token": testPlacesOfACrowd, "waiting list": testPlacesOfTheWaiting,
	} {
		t.Run(name, func(t *testing.T) { t.Parallel(); test(t) })
	}
}

func testPlacesInARoom(t *testing.T) {
	const places, userHost = 5, 99
	play, publish := offer(t, webrtc.RTPTransceiverDirectionRecvonly), offer(t, webrtc.RTPTransceiverDirectionSendonly)
	jwt := mint(t, claimsWith("eve", "demo", auth.Publish, auth.Subscribe))
	for name, abuser := range map[string]func(b roomFixture, invite createdInvite, i int) (token string, host int){
		"new joins":      func(b roomFixture, v createdInvite, _ int) (string, int) { return b.join("", v.as("eve")), userHost },
		"new identities": func(b roomFixture, v createdInvite, i int) (string, int) { return b.join("", v.as(fmt.Sprint(i))), 1 },
		"new addresses":  func(b roomFixture, v createdInvite, i int) (string, int) { return b.join("", v.as("eve")), i },
		"one JWT":        func(_ roomFixture, _ createdInvite, i int) (string, int) { return jwt, i },
	} {
		t.Run(name, func(t *testing.T) {
			b := startRoomFixture(t, behindLocalProxy)
			b.set(fmt.Sprintf(`{"max_viewers":%d,"max_publications":%[1]d}`, places))
			invite, n := b.invite(`{}`), 0
			abuse := func() {
				for range places + 1 {
					n++
					token, host := abuser(b, invite, n)
					b.offerFrom(host, "/whep/demo", token, play)
					b.offerFrom(host, fmt.Sprint("/whip/demo/p", n), token, publish)
				}
			}
			abuse()
			user := b.join("", invite.as("ann"))
			viewer := b.offer("", "/whep/demo", user, forwardedFor(userHost)...)
			publisher := b.offer("", "/whip/demo/ann", user, forwardedFor(userHost)...)
			abuse()
			b.offer("", "/whep/demo", mint(t, claimsWith("ops", "*", auth.All)), forwardedFor(1)...)
			b.wantCause(viewer, "")
			b.wantCause(publisher, "")
		})
	}
}

func testPlacesOnAnEdge(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 2, withKeys(t), inRegions("eu", "us"))
		awaitRegionLoads(t, nodes, "all-admin-key")
		owner, edge := roomFixture{t, nodes[0]}, roomFixture{t, nodes[1]}
		edge.n.createRoom(t, "all-admin-key", `{"name":"demo","wait":true,"max_viewers":3}`)
		owner.publish("main", "publish-key", "key-")
		testwait.Eventually(t, "the edge knows the owner", func() bool { return edge.n.OwnerOf("demo") == "n1" })
		for _, identity := range []string{"eve", "eve", "eve", "ann"} {
			wantServedBy(t, edge.n, "/whep/demo?region=us", mint(t, claimsWith(identity, "demo", auth.Subscribe)), "n2")
		}
	})
}

// A class or an audience may fill a room, and keeps its places once it has connected.
func testPlacesOfACrowd(t *testing.T) {
	b := startRoomFixture(t, behindLocalProxy)
	b.set(`{"max_viewers":80}`)
	shared, sdp := mint(t, claimsWith("audience", "demo", auth.Subscribe)), offer(t, webrtc.RTPTransceiverDirectionRecvonly)
	var sessions []string
	for range 80 {
		sessions = append(sessions, pathOf(t, b.offerFrom(1, "/whep/demo", shared, sdp).Header.Get("Location")))
	}
	b.offer("room-full", "/whep/demo", shared, forwardedFor(1)...)
	for _, session := range sessions {
		b.wantCause(session, "")
		b.call("", "DELETE", session, "", "")
	}
	b.set(`{"max_publications":2}`)
	for _, name := range []string{"a", "b"} {
		b.publish(name, "publish-key", "key-")
	}
	b.offer("room-full", "/whip/demo/c", mint(t, claimsWith("ops", "*", auth.All)), forwardedFor(2)...)
}

func testPlacesOfTheWaiting(t *testing.T) {
	b := startRoomFixture(t, behindLocalProxy)
	b.set(`{"waiting_room":true}`)
	invite, client := b.invite(`{}`), http1.client(t)
	var waiting sync.WaitGroup
	t.Cleanup(waiting.Wait)
	const places = 200
	for i := range places {
		ticket := b.ticket("", invite.as("eve"))
		waiting.Go(func() {
			for status := http.StatusNoContent; status == http.StatusNoContent; {
				request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, b.n.LocalURL()+waitPath, nil)
				request.Header.Set("Authorization", "Bearer "+ticket)
				request.Header.Set("X-Forwarded-For", forwardedFor(i)[1])
				a, err := client.Do(request)
				if err != nil {
					return
				}
				status, _ = a.StatusCode, a.Body.Close()
			}
		})
	}
	b.awaitWaiting(places)
	ann := &waitingClient{b: b, ticket: b.ticket("", invite.as("ann")), done: make(chan struct{})}
	waiting.Go(func() {
		defer close(ann.done)
		for ann.poll(t.Context()) {
		}
	})
	testwait.Eventually(t, "the user is listed", func() bool {
		return slices.ContainsFunc(b.waiting(), func(p waitingPerson) bool { return p.Identity == "ann" })
	})
	b.admitAll()
	ann.result("")
}
