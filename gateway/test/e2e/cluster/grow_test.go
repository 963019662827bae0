//go:build e2e && long && linux

package cluster_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2EClusterGrows is acceptance test A9: with live rooms, two nodes join and leave,
// and then all nodes change their addresses.
func TestE2EClusterGrows(t *testing.T) {
	g := startGrowingCluster(t)
	c := g.c
	g.step("two nodes joining", func() {
		for range 2 {
			c.Add().Start()
		}
		for _, n := range c.Nodes[3:] {
			n.WaitReady(harness.JoinLimit)
		}
	})
	g.step("two nodes leaving", func() {
		for _, n := range c.Nodes[3:] {
			n.Stop(stopGuard)
			gatewaytest.Eventually(t, n.Name+" is known to be down, and can be removed", func() bool {
				status, _, err := c.Ask(t.Context(), http.MethodDelete, c.Nodes[0].URL+"/v1/nodes/"+n.Name, "")
				return err == nil && status/100 == 2
			})
		}
	})
	g.step("new addresses for all", c.Readdress)
}

// growingCluster is a cluster with live rooms, whose first three nodes stay.
type growingCluster struct {
	t         *testing.T
	c         *gatewaytest.Cluster
	audiences []harness.Audience
	machine   *realtime.Machine
	steps     int
}

func startGrowingCluster(t *testing.T) *growingCluster {
	t.Helper()
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Lab: true, Flags: drainFlags})
	audiences, _ := startLiveRooms(t, c, 3, 3)
	return &growingCluster{t: t, c: c, audiences: audiences, machine: realtime.Watch(t)}
}

// step changes the cluster. No viewer may miss a frame, and each of the first nodes must get a
// new room afterwards.
func (g *growingCluster) step(what string, change func()) {
	g.t.Helper()
	g.steps++
	start := time.Now()
	change()
	for _, n := range g.c.Nodes[:3] {
		harness.ClaimRoomOn(g.t, g.c, n, fmt.Sprint("step", g.steps, "-", n.Name))
	}
	wantAllFrames(g.t, g.machine, "A9: "+what, harness.AwaitPlayback(g.t, start, g.audiences...))
}
