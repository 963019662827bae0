package cluster_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// awaitMove waits until a draining node has moved "room" and its event log, which
// follows the change of owner.
func awaitMove(t *testing.T, from, to fixture.Node) {
	t.Helper()
	testwait.Eventually(t, "the room and its log have moved", func() bool {
		var drain struct{ Phase string }
		from.Get(t, "/v1/nodes/self/drain", &drain)
		return drain.Phase == "leaving" && to.OwnerOf("room") == to.Name()
	})
}

// TestRoomMoveLosesNoFrames moves a room while its publisher and viewers stay on their
// nodes.
func TestRoomMoveLosesNoFrames(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, func(c *gateway.Config) { c.Relay = "always" })
		vp8 := fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, nodes[0].URL(), "room", 30, vp8)
		viewers, last := make([]*gatewaytest.Viewer, len(nodes)), make([]int, len(nodes))
		fixture.AwaitRegionRoom(t, nodes)
		for i, n := range nodes {
			viewers[i], last[i] = gatewaytest.View(t, n.URL(), "room", vp8), -1
		}
		for i, v := range viewers {
			fixture.FollowFrames(t, v, &last[i], 30)
		}
		if got := nodes[2].OwnerOf("room"); got != "n1" {
			t.Fatalf("got the owner %q, want n1", got)
		}
		nodes[0].Drain(time.Minute)
		gatewaytest.Eventually(t, "the room has moved", func() bool { return nodes[0].OwnerOf("room") != "n1" })
		for i, v := range viewers {
			fixture.FollowFrames(t, v, &last[i], 90)
		}
	})
}

// TestMuteReachesPreviousOwner checks that a mute in a moved room applies to the
// sessions that stayed on the previous owner.
func TestMuteReachesPreviousOwner(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2)
		old, next := nodes[0], nodes[1]
		vp8 := fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, old.URL(), "room", 30, vp8)
		testwait.Eventually(t, "the room is live", func() bool {
			info, err := old.Rooms().Info("room")
			return err == nil && info.Live
		})
		viewer, last := gatewaytest.View(t, old.URL(), "room", vp8), -1
		fixture.FollowFrames(t, viewer, &last, 10)
		old.Drain(time.Minute)
		awaitMove(t, old, next)
		stream := fixture.OpenStream(t, fixture.HTTP1.Client(t), next.LocalURL()+"/v1/rooms/room/events")
		stream.RoomEvent(t, events.Snapshot)
		mute := func(video string) {
			t.Helper()
			resp := old.Do(t, "PATCH", "/v1/rooms/room/publications/main", []string{"Content-Type", "application/json"}, `{"muted":{"video":`+video+`}}`)
			if resp.StatusCode != http.StatusOK || !strings.Contains(resp.Body, `"video":`+video) {
				t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
			}
			if e := stream.RoomEvent(t, events.PublicationMuted); !strings.Contains(string(e.Data), `"video":`+video) {
				t.Errorf("got the event %s, want video to be %s", e.Data, video)
			}
		}
		mute("true")
		for quiet := false; !quiet; { // discard the frames in flight
			select {
			case <-viewer.Frames:
			case <-time.After(500 * time.Millisecond):
				quiet = true
			}
		}
		mute("false")
		select {
		case <-viewer.Frames:
		case <-time.After(fixture.WaitTimeout):
			t.Error("no frame after unmuting")
		}
	})
}

// TestLockedRoomMoves checks that the participants of a locked room are admitted on its
// new owner, and that the room is locked again once they have moved.
func TestLockedRoomMoves(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2)
		old, next := nodes[0], nodes[1]
		sdp := []string{"Content-Type", "application/sdp"}
		json := []string{"Content-Type", "application/json"}
		watch := fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)
		if resp := old.Do(t, "POST", "/v1/rooms", json, `{"name":"room","wait":true}`); resp.StatusCode != http.StatusCreated {
			t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
		}
		inside, _ := old.Post(t, "/whip/room", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		if resp := old.Do(t, "PATCH", "/v1/rooms/room", json, `{"locked":true}`); resp.StatusCode != http.StatusOK {
			t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
		}
		if resp := next.Do(t, "POST", "/whep/room", sdp, watch); resp.StatusCode != http.StatusForbidden {
			t.Fatalf("a newcomer: got %d %s, want 403", resp.StatusCode, resp.Body)
		}
		old.Drain(time.Minute)
		awaitMove(t, old, next)
		moved, _ := next.Post(t, "/whep/room", "", watch)
		if !strings.HasPrefix(moved, "/s/n2.") {
			t.Errorf("the session is %s, want it at the new owner", moved)
		}
		if resp := old.Do(t, "DELETE", inside, nil, ""); resp.StatusCode != http.StatusOK {
			t.Fatalf("got %d %s", resp.StatusCode, resp.Body)
		}
		testwait.Eventually(t, "the room refuses newcomers again", func() bool {
			return next.Do(t, "POST", "/whep/room", sdp, watch).StatusCode == http.StatusForbidden
		})
	})
}

// TestStoppingNodeKeepsDraining checks that a stopping node refuses undrain and keeps
// its own deadline.
func TestStoppingNodeKeepsDraining(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, func(c *gateway.Config) {
			if c.Node == "n1" {
				c.DrainDeadline = 5 * time.Second
			}
		})
		n := nodes[0]
		vp8 := fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, n.URL(), "room", 30, vp8)
		testwait.Eventually(t, "the room is live", func() bool {
			info, err := n.Rooms().Info("room")
			return err == nil && info.Live
		})
		viewer, last := gatewaytest.View(t, n.URL(), "room", vp8), -1
		fixture.FollowFrames(t, viewer, &last, 10)
		stopped := make(chan error, 1)
		go func() { stopped <- n.Stop() }()
		testwait.Eventually(t, "the room has moved", func() bool { return nodes[1].OwnerOf("room") == "n2" })
		if resp := nodes[1].Do(t, "POST", "/v1/nodes/n1/undrain", nil, ""); resp.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("undrain: got %d %s, want 503", resp.StatusCode, resp.Body)
		}
		if resp := nodes[1].Do(t, "POST", "/v1/nodes/n1/drain", []string{"Content-Type", "application/json"}, `{"deadline":"1h"}`); resp.StatusCode != http.StatusAccepted {
			t.Errorf("another drain: got %d %s, want 202", resp.StatusCode, resp.Body)
		}
		fixture.FollowFrames(t, viewer, &last, 30)
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	})
}

// A stopping node waits for a viewer, and keeps the encoder meanwhile. It does
// not wait until the deadline for the encoder alone.
func TestStoppingNodeDoesNotWaitForEncoders(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, func(c *gateway.Config) { c.DrainDeadline = 2 * time.Minute })
		n, vp8 := nodes[0], fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, n.URL(), "room", 30, vp8)
		testwait.Eventually(t, "the room is live", func() bool {
			info, err := n.Rooms().Info("room")
			return err == nil && info.Live
		})
		viewer, last := gatewaytest.View(t, n.URL(), "room", vp8), -1
		fixture.FollowFrames(t, viewer, &last, 10)
		stopped := make(chan error, 1)
		go func() { stopped <- n.Stop() }()
		testwait.Eventually(t, "the room has moved", func() bool { return nodes[1].OwnerOf("room") == "n2" })
		fixture.FollowFrames(t, viewer, &last, 120) // longer than an encoder's grace period
		viewer.Close(t)
		gatewaytest.Eventually(t, "the node has stopped", func() bool { return len(stopped) > 0 })
	})
}

// A load balancer notices a stopping node late, and sends it requests until then.
func TestStoppingNodeServesDuringShutdownDelay(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const delay = 2 * time.Second
		nodes := fixture.StartNodes(t, 2, func(c *gateway.Config) { c.ShutdownDelay, c.DrainDeadline = delay, 2*delay })
		n, sdp := nodes[0], fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
		start, stopped := time.Now(), make(chan error, 1)
		go func() { stopped <- n.Stop() }()
		testwait.Eventually(t, "the node is not ready", func() bool { return !n.Ready(t) })
		time.Sleep(delay / 4) // the load balancer's lag; the drain of an empty node is shorter
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, n.URL()+"/whip/late", strings.NewReader(sdp))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/sdp")
		var location string
		resp, err := n.Client.Do(request)
		if err == nil {
			resp.Body.Close()
			location = resp.Header.Get("Location")
		}
		if time.Since(start) < delay && !strings.Contains(location, "/s/n2.") {
			t.Errorf("within the delay: got %v, %v, want a session on the other node", resp, err)
		}
		if err := <-stopped; err != nil || time.Since(start) < delay {
			t.Errorf("Stop returned %v after %v, want nil after at least %v", err, time.Since(start), delay)
		}
	})
}
