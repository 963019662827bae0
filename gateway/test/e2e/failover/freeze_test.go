//go:build e2e && long && linux

package failover_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2EClusterFreeze is acceptance test A4: the leader is suspended, as in a VM migration
// or sleep, and resumes after its room has reopened elsewhere. The simulation's
// TestRecoveryFromFreeze has the time limits.
func TestE2EClusterFreeze(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{})
	machine := realtime.Watch(t)
	victim := c.Leader()
	affected, safe := harness.StartBroadcast(t, c, victim, "frozen"), harness.StartBroadcast(t, c, harness.OtherNodes(c, victim)[0], "safe")
	witness := c.Watch(affected.Room, safe.Room)
	start := time.Now()
	victim.Freeze()
	affected.AwaitRecovery(t, time.Now())
	victim.Thaw()
	awaitAgreement(t, c, affected.Room)
	affected.AwaitRecovery(t, time.Now())
	checkUndisturbed(t, machine, safe, start)
	checkOneOwner(t, witness)
}
