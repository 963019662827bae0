//go:build e2e

package cluster_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// The owner feeds two nodes, which feed four.
func TestRelayTreeKeepsItsFanout(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 7, func(c *gateway.Config) {
			c.Relay = "always"
			c.RelayFanout = 2
		})
		vp8 := fixture.CodecNamed(t, "VP8")
		gatewaytest.Publish(t, nodes[0].URL(), "demo", 30, vp8)
		testwait.Eventually(t, "the room is live", func() bool { return nodes[0].IsLive("demo") })
		for _, n := range nodes[1:] {
			fixture.NextFrame(t, gatewaytest.View(t, n.URL(), "demo", vp8))
			n.WaitMetric(t, `sluice_relay_links{direction="in"} 1`)
		}
		nodes[0].WaitMetric(t, `sluice_relay_links{direction="out"} 2`)
		for _, n := range nodes {
			if strings.Contains(n.Metrics(t), `sluice_relay_links{direction="out"} 3`) {
				t.Errorf("%s feeds three nodes", n.Name())
			}
		}
	})
}
