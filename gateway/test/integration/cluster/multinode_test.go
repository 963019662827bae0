package cluster_test

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// TestOneLogForAllNodes checks that every node delivers all events in the same order,
// also while the room moves.
func TestOneLogForAllNodes(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithRelayAlways)
		nodes[0].CreateRoom(t, "", `{"name":"demo","wait":true}`)
		client := fixture.HTTP1.Client(t)
		readers := make([]*fixture.LogReader, len(nodes))
		for i, n := range nodes {
			readers[i] = &fixture.LogReader{Node: n, Client: client}
			if e := readers[i].Next(t); e.Type != events.Snapshot {
				t.Fatalf("got %+v first, want a snapshot", e)
			}
			readers[i].Seen = []string{}
		}
		send := func(n fixture.Node, text string) {
			t.Helper()
			if a := n.Do(t, "POST", "/v1/rooms/demo/messages", fixture.AsJSON, fmt.Sprintf(`{"text":%q}`, text)); a.StatusCode != http.StatusCreated {
				t.Fatalf("got %d %s", a.StatusCode, a.Body)
			}
		}
		generateEvents := func(round string) {
			t.Helper()
			for i, n := range nodes {
				session, _ := n.Post(t, "/whep/demo", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly))
				send(n, fmt.Sprint(round, " ", i))
				if a := n.Do(t, "DELETE", session, nil, ""); a.StatusCode != http.StatusOK {
					t.Errorf("got %d %s", a.StatusCode, a.Body)
				}
			}
		}
		generateEvents("before")
		owner := nodes[0].OwnerOf("demo")
		for _, n := range nodes {
			if strings.HasPrefix(owner, n.Name()) {
				<-n.Drain(time.Minute)
			}
		}
		if now := nodes[0].OwnerOf("demo"); now == owner {
			t.Fatalf("the room is still at %s", now)
		}
		generateEvents("after")
		send(nodes[1], "the end")
		for _, f := range readers {
			f.ReadUntil(t, "the end", 6)
		}
		for i, f := range readers[1:] {
			if got, want := strings.Join(f.Seen, "\n"), strings.Join(readers[0].Seen, "\n"); got != want {
				t.Errorf("n%d got\n%s\nn1 got\n%s", i+2, got, want)
			}
		}
		for _, kind := range []events.Type{events.SessionJoined, events.SessionLeft} {
			if got := strings.Count(strings.Join(readers[0].Seen, "\n"), " "+string(kind)+" "); got != 6 {
				t.Errorf("%d times %s, want 6, in\n%s", got, kind, strings.Join(readers[0].Seen, "\n"))
			}
		}
	})
}

// TestKicksAndRevocationsReachAllNodes checks that a kick or a revocation on one node
// ends a session on another.
func TestKicksAndRevocationsReachAllNodes(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithRelayAlways, fixture.WithKeys(t))
		vp8 := fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, nodes[0].URL(), "demo?token=publish-key", 30, vp8)
		gatewaytest.Eventually(t, "the room is live", func() bool {
			return strings.Contains(nodes[2].DoJSON(t, "GET", "/v1/rooms/demo", "admin-key-1", "").Body, `"live":true`)
		})
		gatewaytest.Eventually(t, "n2 knows the owner", func() bool { return nodes[1].OwnerOf("demo") != "" })
		view := func(id string) *gatewaytest.Viewer {
			claims := fixture.ClaimsWith("ann", "demo", auth.Subscribe)
			claims.ID = id
			v := gatewaytest.View(t, nodes[1].URL(), "demo?token="+fixture.Mint(t, claims), vp8)
			fixture.NextFrame(t, v)
			return v
		}
		kicked, revoked := view("one"), view("two")
		wantEnded := func(what string, v *gatewaytest.Viewer, act func()) {
			t.Helper()
			at := time.Now()
			act()
			gatewaytest.Eventually(t, "the session has ended", func() bool { return nodes[1].CauseOf(t, fixture.PathOf(t, v.Session.Location())) != "" })
			took := time.Since(at)
			t.Logf("%s on another node: ended after %v", what, took)
			if took > time.Second {
				t.Errorf("%s: ended after %v, want 1 s", what, took)
			}
		}
		wantEnded("kicked", kicked, func() {
			id := strings.TrimPrefix(fixture.PathOf(t, kicked.Session.Location()), "/s/")
			node, secret, _ := strings.Cut(id, ".")
			if a := nodes[2].DoJSON(t, "DELETE", "/v1/rooms/demo/sessions/"+node+"."+secret[:8], "moderate-key", ""); a.StatusCode != http.StatusNoContent {
				t.Fatalf("got %d %s", a.StatusCode, a.Body)
			}
		})
		wantEnded("revoked", revoked, func() {
			if a := nodes[2].DoJSON(t, "POST", "/v1/revocations", "all-admin-key", `{"token_id":"two"}`); a.StatusCode != http.StatusCreated {
				t.Fatalf("got %d %s", a.StatusCode, a.Body)
			}
		})
	})
}

// TestDrainIsUndone checks that undrain leaves sessions in place and that the node
// accepts new rooms again.
func TestDrainIsUndone(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithRelayAlways)
		vp8 := fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, nodes[0].URL(), "demo", 30, vp8)
		gatewaytest.Eventually(t, "the room is live", func() bool { return nodes[0].IsLive("demo") })
		v, last := gatewaytest.View(t, nodes[0].URL(), "demo", vp8), -1
		fixture.FollowFrames(t, v, &last, 10)
		done := nodes[0].Drain(time.Minute)
		gatewaytest.Eventually(t, "the room has moved", func() bool { return nodes[0].OwnerOf("demo") != "n1" })
		if nodes[0].Ready(t) {
			t.Error("a draining node reports that it is ready")
		}
		if a := nodes[0].Do(t, "POST", "/v1/nodes/self/undrain", nil, ""); a.StatusCode != http.StatusOK {
			t.Fatalf("got %d %s", a.StatusCode, a.Body)
		}
		<-done
		fixture.FollowFrames(t, v, &last, 30)
		// A briefly busy node places rooms elsewhere, so one attempt proves nothing.
		rooms := 0
		gatewaytest.Eventually(t, "the undrained node gets new rooms", func() bool {
			rooms++
			session, _ := nodes[0].Post(t, "/whip/another"+strconv.Itoa(rooms), "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
			return strings.HasPrefix(session, "/s/n1.")
		})
	})
}

// TestHeadClaimsNothing checks that HEAD on the events of an unknown room assigns no
// owner, while subscribing does.
func TestHeadClaimsNothing(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2)
		if a := nodes[1].Do(t, "HEAD", "/v1/rooms/madeup/events", nil, ""); a.StatusCode != http.StatusOK {
			t.Errorf("got %d", a.StatusCode)
		}
		if owner := nodes[1].OwnerOf("madeup"); owner != "" {
			t.Errorf("got the owner %s, want none", owner)
		}
		fixture.OpenStream(t, fixture.HTTP1.Client(t), nodes[1].LocalURL()+"/v1/rooms/madeup/events").Next(t)
		if owner := nodes[1].OwnerOf("madeup"); owner == "" {
			t.Error("the room has a subscriber but no owner")
		}
	})
}

// TestTheLastNodeStopsAtOnce checks that a single-node cluster does not drain, as there
// is no node to move to.
func TestTheLastNodeStopsAtOnce(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.StartNodes(t, 1)[0]
		n.Post(t, "/whip/demo", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		startTime := time.Now()
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
		if took := time.Since(startTime); took > 2*time.Second {
			t.Errorf("it took %v to stop, want 2 s", took)
		}
	})
}

// TestAllNodesStopAtOnce checks that nodes that all stop together do not wait for the
// drain deadline.
func TestAllNodesStopAtOnce(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.WithRelayAlways, func(c *gateway.Config) { c.DrainDeadline = time.Minute })
		vp8 := fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, nodes[0].URL(), "demo", 30, vp8)
		gatewaytest.Eventually(t, "the room is live", func() bool { return nodes[0].IsLive("demo") })
		for _, n := range nodes {
			gatewaytest.Eventually(t, "the owner is known", func() bool { return n.OwnerOf("demo") != "" })
			fixture.NextFrame(t, gatewaytest.View(t, n.URL(), "demo", vp8))
		}
		startTime := time.Now()
		var stopping sync.WaitGroup
		for _, n := range nodes {
			stopping.Go(func() {
				if err := n.Stop(); err != nil {
					t.Error(err)
				}
			})
		}
		stopping.Wait()
		t.Logf("all stopped after %v", time.Since(startTime))
		if took := time.Since(startTime); took > 15*time.Second {
			t.Errorf("it took %v", took)
		}
	})
}
