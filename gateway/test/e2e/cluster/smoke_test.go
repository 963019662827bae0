//go:build e2e && linux

package cluster_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// The Raft leader, which owns a live room, is killed. Its clients resume on another node.
func TestE2ESmokeFailover(t *testing.T) {
	t.Parallel()
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{})
	leader := c.Leader()
	live := harness.StartBroadcast(t, c, leader, "live")
	defer live.Stop()
	leader.Kill()
	live.AwaitRecovery(t, time.Now())
	leader.Start()
	leader.WaitReady(harness.JoinLimit)
}
