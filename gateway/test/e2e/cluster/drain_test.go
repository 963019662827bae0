//go:build e2e && long && linux

package cluster_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// TestE2EClusterDrain is acceptance test A13: a node that has just been cut off cannot move its
// room. It exits all the same, and the room resumes on another node.
func TestE2EClusterDrain(t *testing.T) {
	const deadline = 6 * time.Second
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Lab: true, Flags: []string{"--drain-deadline", deadline.String()}})
	n := c.Nodes[0]
	on := harness.StartBroadcast(t, c, n, "cut")
	n.Cut()
	took := n.Stop(deadline + harness.JoinLimit)
	back := on.AwaitRecovery(t, time.Now())
	t.Logf("A13: drain of a node that was just cut off took %v of %v; its viewer has frames %v later", took.Round(time.Millisecond), deadline, back.Round(time.Millisecond))
}
