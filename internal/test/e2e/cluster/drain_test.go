//go:build e2e && long && linux

package cluster_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// TestE2EClusterDrain is acceptance test A13: drains that are cancelled or cannot
// complete.
func TestE2EClusterDrain(t *testing.T) {
	const deadline = 6 * time.Second
	flags := []string{"--drain-deadline", deadline.String()}
	post := func(t *testing.T, c *gatewaytest.Cluster, n *gatewaytest.Member, what, body string) {
		t.Helper()
		status, reply, err := c.Ask(t.Context(), http.MethodPost, n.URL+"/v1/nodes/self/"+what, body)
		if err != nil || status/100 != 2 {
			t.Fatalf("%s: %d %s, %v", what, status, reply, err)
		}
	}
	t.Run("undone", func(t *testing.T) {
		c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: flags})
		n := c.Nodes[0]
		on := harness.StartBroadcast(t, c, n, "undone")
		startTime := time.Now()
		post(t, c, n, "drain", `{"deadline":"60s"}`)
		if n.Ready(t.Context()) {
			t.Error("a draining node reports that it is ready")
		}
		harness.Pause(t, 2*time.Second)
		post(t, c, n, "undrain", "")
		undone := time.Now()
		n.WaitReady(harness.JoinLimit)
		took := time.Since(undone)
		harness.ClaimRoomOn(t, c, n, "after")
		harness.Pause(t, 2*harness.SettleTime)
		w := harness.SummarizePlayback(t, startTime, time.Now().Add(-harness.SettleTime), on.Audience)
		t.Logf("A13: drain undone half-way: ready again after %v, has new rooms; %v", took.Round(time.Millisecond), w)
		if w.Missing > 0 {
			t.Errorf("%d frames missing", w.Missing)
		}
	})
	t.Run("without a majority", func(t *testing.T) {
		c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: flags})
		n := c.Nodes[0]
		harness.StartBroadcast(t, c, n, "lonely")
		c.Nodes[1].Kill()
		c.Nodes[2].Freeze()
		defer c.Nodes[2].Thaw()
		harness.Pause(t, 2*time.Second)
		took := n.Stop(deadline + 5*time.Second)
		t.Logf("A13: drain without a majority took %v of %v", took.Round(time.Millisecond), deadline)
		if took > deadline+time.Second {
			t.Errorf("the drain exceeded its deadline of %v: took %v", deadline, took)
		}
	})
	t.Run("cut off", func(t *testing.T) {
		c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Lab: true, Flags: flags})
		n := c.Nodes[0]
		on := harness.StartBroadcast(t, c, n, "cut")
		n.Cut()
		startTime := time.Now()
		took := n.Stop(deadline + 5*time.Second)
		back := on.AwaitRecovery(t, startTime.Add(took))
		t.Logf("A13: drain of a node that was just cut off took %v of %v; its viewer has frames %v later", took.Round(time.Millisecond), deadline, back.Round(time.Millisecond))
		if took > deadline+time.Second {
			t.Errorf("the drain exceeded its deadline of %v: took %v", deadline, took)
		}
	})
}
