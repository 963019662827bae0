//go:build e2e

package cluster_test

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestOverflowPrefersTheRegion(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		var nodes []fixture.Node
		var loads []*fixture.FakeLoad
		for i := range 3 {
			n, load := fixture.StartWithFakeLoad(t, slog.New(slog.DiscardHandler), func(c *gateway.Config) {
				c.Node, c.Cluster, c.DrainDeadline = fmt.Sprint("n", i+1), "127.0.0.1:0", 300*time.Millisecond
				c.BootstrapExpect = 1
				if i > 0 {
					c.BootstrapExpect, c.Join = 0, []string{nodes[0].ClusterAddress()}
				}
			}, fixture.InRegions("eu", "us", "us"))
			n.WaitReady(t)
			nodes, loads = append(nodes, n), append(loads, load)
		}
		nodes[0].CreateRoom(t, "", `{"name":"room","wait":true}`)
		fixture.WantServedBy(t, nodes[0], "/whep/room", "", "n1")

		loads[1].Busy.Store(95)
		fixture.AwaitRegionLoads(t, nodes, "", "n2")
		watch, publish := fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly), fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
		atN3 := func(n fixture.Node, path, sdp string) bool {
			return fixture.ServingNode(n.Do(t, "POST", path, []string{"Content-Type", "application/sdp"}, sdp).Header.Get("Location")) == "n3"
		}
		// A stall of the machine can make n3 refuse for a moment, so the count starts again.
		rounds, inARow := 0, 0
		testwait.Eventually(t, "n3 serves nine offers in a row", func() bool {
			rounds++
			inARow++
			if !atN3(nodes[1], "/whep/room", watch) || !atN3(nodes[0], "/whep/room?region=us", watch) || !atN3(nodes[1], fmt.Sprint("/whip/new", rounds), publish) {
				inARow = 0
			}
			return inARow == 3
		})
		loads[2].Busy.Store(95)
		for _, n := range nodes[:2] {
			testwait.Eventually(t, "a full region overflows into another", func() bool {
				resp := n.Do(t, "POST", "/whep/room?region=us", []string{"Content-Type", "application/sdp"}, watch)
				return fixture.ServingNode(resp.Header.Get("Location")) == "n1"
			})
		}
	})
}

// Another region learns of a drain late, and still sends viewers to the draining node.
func TestDrainingNodeKeepsViewersInItsRegion(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 3, fixture.InRegions("eu", "us", "us"), withURLs)
		fixture.AwaitRegionLoads(t, nodes, "")
		gatewaytest.Publish(t, nodes[0].URL(), "room", 30, fixture.CodecNamed(t, "VP8"))
		fixture.AwaitRegionRoom(t, nodes)
		watch := fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly)
		to := waitRedirect(t, nodes[0], "/whep/room?region=us", "", watch)
		draining, other := nodes[1], nodes[2]
		if to.Host == "n3.example" {
			draining, other = other, draining
		}
		draining.Drain(time.Minute)
		fixture.WantServedBy(t, draining, to.RequestURI(), "", other.Name())
	})
}
