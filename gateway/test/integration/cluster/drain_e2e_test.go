//go:build e2e

package cluster_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestDrainWhileOthersAreFull checks that a room stays and keeps playing while no node
// can take it. It moves once a node has capacity; otherwise its sessions end at the
// deadline.
func TestDrainWhileOthersAreFull(t *testing.T) {
	t.Parallel()
	for _, capacityReturns := range []bool{true, false} {
		t.Run(fmt.Sprint("capacity returns ", capacityReturns), func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				first := gatewaytest.Start(t, func(c *gateway.Config) {
					c.Node, c.Cluster, c.BootstrapExpect, c.DrainDeadline = "n1", "127.0.0.1:0", 1, 0
				})
				first.WaitReady(t)
				other, load := fixture.StartWithFakeLoad(t, slog.New(slog.DiscardHandler), func(c *gateway.Config) {
					c.Node, c.Cluster, c.Join, c.DrainDeadline = "n2", "127.0.0.1:0", []string{first.ClusterAddress()}, 0
				})
				other.WaitReady(t)
				load.Busy.Store(95)
				watch := fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)
				testwait.Eventually(t, "the other node refuses viewers", func() bool {
					return other.Do(t, "POST", "/whep/else", []string{"Content-Type", "application/sdp"}, watch).StatusCode == http.StatusServiceUnavailable
				})
				n := fixture.AsNode(first)
				nodeInfo := func(name string) (m struct {
					State       string
					Full, Heard bool
				},
				) {
					n.Get(t, "/v1/nodes/"+name, &m)
					return m
				}
				testwait.Eventually(t, "the other node is known to be full", func() bool { m := nodeInfo("n2"); return m.Heard && m.Full })
				vp8 := fixture.CodecNamed(t, "VP8")
				gatewaytest.Publish(t, first.URL(), "room", 30, vp8)
				testwait.Eventually(t, "the room is live", func() bool {
					info, err := first.Rooms().Info("room")
					return err == nil && info.Live
				})
				viewer, last := gatewaytest.View(t, first.URL(), "room", vp8), -1
				fixture.FollowFrames(t, viewer, &last, 30)
				n.Drain(time.Hour)
				fixture.FollowFrames(t, viewer, &last, 45)
				if owner := n.OwnerOf("room"); owner != "n1" {
					t.Fatalf("the room went to %s, which is full", owner)
				}
				if capacityReturns {
					load.Busy.Store(0)
					testwait.Eventually(t, "the room has moved", func() bool { return n.OwnerOf("room") == "n2" })
					fixture.FollowFrames(t, viewer, &last, 45)
					return
				}
				const deadline = time.Second
				startTime := time.Now()
				<-n.Drain(deadline)
				if took := time.Since(startTime); took < deadline || len(first.Sessions().List()) > 0 {
					t.Errorf("the drain ended after %v of %v with %d sessions", took, deadline, len(first.Sessions().List()))
				}
				if resp := n.Do(t, "POST", "/v1/nodes/self/undrain", nil, ""); resp.StatusCode != http.StatusOK {
					t.Errorf("undrain: got %d %s", resp.StatusCode, resp.Body)
				}
				if state := nodeInfo("n1").State; state != "up" || !first.Ready(t) {
					t.Errorf("afterwards the node is %s", state)
				}
			})
		})
	}
}

// TestUndrainKeepsPublishers cancels a drain while rooms are moving and checks that no
// session ends.
func TestUndrainKeepsPublishers(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const rooms = 30
		nodes := fixture.StartNodes(t, 2)
		n := nodes[0]
		var sessions []string
		for i := range rooms {
			session, _ := n.Post(t, fmt.Sprintf("/whip/room-%d", i), "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
			sessions = append(sessions, session)
		}
		for range 3 {
			n.Drain(time.Minute)
			testwait.Eventually(t, "a room has moved", func() bool {
				for i := range rooms {
					if n.OwnerOf(fmt.Sprintf("room-%d", i)) == "n2" {
						return true
					}
				}
				return false
			})
			if resp := n.Do(t, "POST", "/v1/nodes/self/undrain", nil, ""); resp.StatusCode != http.StatusOK {
				t.Fatalf("undrain: got %d %s", resp.StatusCode, resp.Body)
			}
			// Move the rooms back for the next round, all at once: the sessions never connect, and time out.
			// A move fails if n2 releases the idle room meanwhile, and n1 then claims it.
			var moves sync.WaitGroup
			for i := range rooms {
				moves.Go(func() { n.Do(t, "POST", fmt.Sprintf("/v1/rooms/room-%d/move", i), fixture.AsJSON, `{"to":"n1"}`) })
			}
			moves.Wait()
			for i := range rooms {
				testwait.Eventually(t, "the room is back", func() bool { return n.OwnerOf(fmt.Sprintf("room-%d", i)) == "n1" })
			}
		}
		for _, session := range sessions {
			if resp := n.Do(t, "GET", session, nil, ""); resp.StatusCode >= 400 {
				t.Errorf("%s: got %d %s", session, resp.StatusCode, resp.Body)
			}
		}
	})
}
