//go:build e2e && long && linux

package cluster_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// claimOutageLimit is how long room claims may fail while nodes join and leave.
const claimOutageLimit = 3 * time.Second

// TestE2EClusterGrows is acceptance test A9: with live rooms, two nodes join and leave,
// and then all nodes change their addresses.
func TestE2EClusterGrows(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Lab: true, Flags: []string{"--drain-deadline", "30s"}})
	all, _ := startLiveRooms(t, c, 3, 20)
	first := c.Nodes[:3]
	step := func(name string, do func()) {
		claims := c.Claiming("grow", first...)
		harness.Pause(t, harness.SettleTime)
		startTime := time.Now()
		do()
		took := time.Since(startTime)
		harness.Pause(t, 3*harness.SettleTime)
		w := harness.SummarizePlayback(t, startTime, time.Now().Add(-harness.SettleTime), all...)
		away, granted, refused := gatewaytest.Away(claims.Stop())
		t.Logf("A9: %s took %v: %v; %d rooms granted, %d refused, none for %v at most", name, took.Round(time.Millisecond), w, granted, refused, away.Round(time.Millisecond))
		if w.Missing > 0 || away > claimOutageLimit {
			t.Errorf("%s: %d frames missing, no room for %v", name, w.Missing, away)
		}
	}
	step("two nodes joining", func() {
		for range 2 {
			c.Add().Start()
		}
		for _, n := range c.Nodes[3:] {
			n.WaitReady(harness.JoinLimit)
		}
	})
	step("two nodes leaving", func() {
		for _, n := range c.Nodes[3:] {
			n.Stop(45 * time.Second)
			// The node can be removed only once it is detected as down, about a second
			// later.
			for limit := time.Now().Add(5 * time.Second); ; harness.Pause(t, 100*time.Millisecond) {
				status, reply, err := c.Ask(t.Context(), http.MethodDelete, first[0].URL+"/v1/nodes/"+n.Name, "")
				if err == nil && status/100 == 2 {
					break
				}
				if time.Now().After(limit) {
					t.Errorf("remove %s: %d %s, %v", n.Name, status, reply, err)
					break
				}
			}
		}
	})
	step("new addresses for all", c.Readdress)
}
