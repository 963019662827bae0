package cluster_test

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestStreamKeyOnEveryNode(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithKeys(t), func(c *gateway.Config) { c.SessionRequireAuth = true })
		at := func(i int) fixture.Room { return fixture.Room{T: t, Node: nodes[i%len(nodes)]} }
		nodes[0].CreateRoom(t, "all-admin-key", fixture.DemoRoomJSON)
		for i := range nodes {
			key := at(i).StreamKey()
			session := at(i+1).Offer("", fmt.Sprint("/whip/demo/p", i), key.Secret)
			at(i).Call("invalid-token", "DELETE", session, key.Secret+"X", "")
			at(i).Call("", "POST", session+"/refresh", key.Secret, "")
			at(i+2).Call("", "DELETE", session, key.Secret, "")
		}
	})
}

func TestStreamKeyOnStaleNode(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startLaggingCluster(t)
		leader, follower := fixture.Room{T: t, Node: c.nodes[onLeader]}, fixture.Room{T: t, Node: c.nodes[onFollower]}
		leader.Node.CreateRoom(t, "all-admin-key", fixture.DemoRoomJSON)
		release := c.hold(t)
		key := leader.StreamKey()
		time.AfterFunc(500*time.Millisecond, release)
		session := follower.Offer("", "/whip/demo", key.Secret)

		heal := sim.Network(t).Partition(follower.Node.Host())
		leader.Call("", "DELETE", "/v1/rooms/demo/keys/"+key.ID, "admin-key-1", "")
		follower.Offer("registry-unavailable", "/whip/demo", leader.StreamKey().Secret)
		heal()
		follower.AwaitCause(session, "token-revoked")
	})
}

// Requests that make a follower catch up must not use up anything that other callers need.
func TestStaleNodeCatchesUpDuringAFlood(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		c := startLaggingCluster(t)
		leader, follower := fixture.Room{T: t, Node: c.nodes[onLeader]}, fixture.Room{T: t, Node: c.nodes[onFollower]}
		leader.Node.CreateRoom(t, "all-admin-key", fixture.DemoRoomJSON)
		leader.Offer("", "/whip/demo/first", "publish-key") // the leader owns the room
		publisher, viewer := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly), fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)
		// duringFlood sends a request while the follower lacks a change and many callers wait for it.
		duringFlood := func(path, token string, change, request func()) {
			time.Sleep(time.Second) // so that each flood finds the node at rest
			release := c.hold(t)
			change()
			var flood sync.WaitGroup
			defer flood.Wait()
			for range 110 {
				flood.Go(func() { follower.Node.Do(t, "GET", path, fixture.BearerOf(token), "") })
			}
			time.Sleep(5 * time.Millisecond) // the flood has arrived
			time.AfterFunc(500*time.Millisecond, release)
			request()
		}
		want := func(what string, got fixture.Response, status int) {
			if got.StatusCode != status {
				t.Errorf("%s: got %d %.100s, want %d", what, got.StatusCode, got.Body, status)
			}
		}
		const wrongKey = "sluicekey_demo_WRONG"
		var key fixture.CreatedKey
		duringFlood("/v1/me", wrongKey, func() { key = leader.StreamKey() }, func() {
			want("a new stream key", follower.OfferFrom(1, "/whip/demo", key.Secret, publisher), http.StatusCreated)
		})
		duringFlood("/v1/me", wrongKey, func() { leader.Set(`{"public":true}`) }, func() {
			want("a room that has become public", follower.OfferFrom(1, "/whep/demo", "", viewer), http.StatusCreated)
		})
		duringFlood("/hls/other/index.m3u8", fixture.Mint(t, fixture.ClaimsWith("eve", "other", auth.Subscribe)), func() { leader.Set(`{"hls":true}`) }, func() {
			want("HLS that was turned on", follower.Node.DoJSON(t, "GET", "/v1/rooms/demo/hls", "watch-key-1", ""), http.StatusOK)
		})
	})
}
