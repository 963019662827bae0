//go:build e2e

package limits_test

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
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func behindLocalProxy(c *gateway.Config) {
	c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
}

// testPlacesAreShared lets one caller take every place of a kind, and then another enter.
func testPlacesAreShared(t *testing.T) {
	for name, test := range map[string]func(*testing.T){
		"sessions of a room": testPlacesInARoom, "sessions on an edge": testPlacesOnAnEdge,
		"one address and one token": simulated(testPlacesOfACrowd), "waiting list": testPlacesOfTheWaiting,
	} {
		t.Run(name, func(t *testing.T) { t.Parallel(); test(t) })
	}
}

func testPlacesInARoom(t *testing.T) {
	const places, userHost = 5, 99
	play, publish := fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly), fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
	jwt := fixture.Mint(t, fixture.ClaimsWith("eve", "demo", auth.Publish, auth.Subscribe))
	for name, abuser := range map[string]func(b fixture.Room, invite fixture.CreatedInvite, i int) (token string, host int){
		"new joins": func(b fixture.Room, v fixture.CreatedInvite, _ int) (string, int) {
			return b.Join("", v.As("eve")), userHost
		},
		"new identities": func(b fixture.Room, v fixture.CreatedInvite, i int) (string, int) {
			return b.Join("", v.As(fmt.Sprint(i))), 1
		},
		"new addresses": func(b fixture.Room, v fixture.CreatedInvite, i int) (string, int) { return b.Join("", v.As("eve")), i },
		"one JWT":       func(_ fixture.Room, _ fixture.CreatedInvite, i int) (string, int) { return jwt, i },
	} {
		t.Run(name, simulated(func(t *testing.T) {
			b := fixture.StartRoom(t, behindLocalProxy)
			b.Set(fmt.Sprintf(`{"max_viewers":%d,"max_publications":%[1]d}`, places))
			invite, n := b.Invite(`{}`), 0
			abuse := func() {
				for range places + 1 {
					n++
					token, host := abuser(b, invite, n)
					b.OfferFrom(host, "/whep/demo", token, play)
					b.OfferFrom(host, fmt.Sprint("/whip/demo/p", n), token, publish)
				}
			}
			abuse()
			user := b.Join("", invite.As("ann"))
			viewer := b.Offer("", "/whep/demo", user, fixture.ForwardedFor(userHost)...)
			publisher := b.Offer("", "/whip/demo/ann", user, fixture.ForwardedFor(userHost)...)
			abuse()
			b.Offer("", "/whep/demo", fixture.Mint(t, fixture.ClaimsWith("ops", "*", auth.All)), fixture.ForwardedFor(1)...)
			b.WantCause(viewer, "")
			b.WantCause(publisher, "")
		}))
	}
}

func testPlacesOnAnEdge(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.WithKeys(t), fixture.InRegions("eu", "us"))
		fixture.AwaitRegionLoads(t, nodes, "all-admin-key")
		owner, edge := fixture.Room{T: t, Node: nodes[0]}, fixture.Room{T: t, Node: nodes[1]}
		edge.Node.CreateRoom(t, "all-admin-key", `{"name":"demo","wait":true,"max_viewers":3}`)
		owner.Publish("main", "publish-key", "key-")
		testwait.Eventually(t, "the edge knows the owner", func() bool { return edge.Node.OwnerOf("demo") == "n1" })
		for _, identity := range []string{"eve", "eve", "eve", "ann"} {
			fixture.WantServedBy(t, edge.Node, "/whep/demo?region=us", fixture.Mint(t, fixture.ClaimsWith(identity, "demo", auth.Subscribe)), "n2")
		}
	})
}

// A class or an audience may fill a room, and keeps its places once it has connected.
func testPlacesOfACrowd(t *testing.T) {
	b := fixture.StartRoom(t, behindLocalProxy)
	b.Set(`{"max_viewers":80}`)
	shared, sdp := fixture.Mint(t, fixture.ClaimsWith("audience", "demo", auth.Subscribe)), fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)
	var sessions []string
	for range 80 {
		sessions = append(sessions, fixture.PathOf(t, b.OfferFrom(1, "/whep/demo", shared, sdp).Header.Get("Location")))
	}
	b.Offer("room-full", "/whep/demo", shared, fixture.ForwardedFor(1)...)
	for _, session := range sessions {
		b.WantCause(session, "")
		b.Call("", "DELETE", session, "", "")
	}
	b.Set(`{"max_publications":2}`)
	for _, name := range []string{"a", "b"} {
		b.Publish(name, "publish-key", "key-")
	}
	b.Offer("room-full", "/whip/demo/c", fixture.Mint(t, fixture.ClaimsWith("ops", "*", auth.All)), fixture.ForwardedFor(2)...)
}

func testPlacesOfTheWaiting(t *testing.T) {
	b := fixture.StartRoom(t, behindLocalProxy)
	b.Set(`{"waiting_room":true}`)
	invite, client := b.Invite(`{}`), fixture.HTTP1.Client(t)
	var waiting sync.WaitGroup
	t.Cleanup(waiting.Wait)
	const places = 200
	for i := range places {
		ticket := b.Ticket("", invite.As("eve"))
		waiting.Go(func() {
			for status := http.StatusNoContent; status == http.StatusNoContent; {
				request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, b.Node.LocalURL()+fixture.WaitPath, nil)
				request.Header.Set("Authorization", "Bearer "+ticket)
				request.Header.Set("X-Forwarded-For", fixture.ForwardedFor(i)[1])
				a, err := client.Do(request)
				if err != nil {
					return
				}
				status, _ = a.StatusCode, a.Body.Close()
			}
		})
	}
	b.AwaitWaiting(places)
	ann := &fixture.WaitingClient{Room: b, Ticket: b.Ticket("", invite.As("ann")), Done: make(chan struct{})}
	waiting.Go(func() {
		defer close(ann.Done)
		for ann.Poll(t.Context()) {
		}
	})
	testwait.Eventually(t, "the user is listed", func() bool {
		return slices.ContainsFunc(b.Waiting(), func(p fixture.WaitingPerson) bool { return p.Identity == "ann" })
	})
	b.AdmitAll()
	ann.Result("")
}
