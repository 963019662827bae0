//go:build e2e && linux

package failover_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2EClusterKill is acceptance test A3: the leader is killed while it owns rooms. Their
// clients reconnect, and the viewer of another node's room is unaffected. The simulation's
// TestRecoveryFromKill has the time limits.
func TestE2EClusterKill(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{})
	machine := realtime.Watch(t)
	victim := c.Leader()
	others := harness.OtherNodes(c, victim)
	affected, safe := harness.StartBroadcast(t, c, victim, "killed"), harness.StartBroadcast(t, c, others[0], "safe")
	idle := harness.ClaimRoomOn(t, c, victim, "idle")
	start := time.Now()
	victim.Kill()
	reclaimRoom(t, c, others[1], idle, victim.Name)
	affected.AwaitRecovery(t, time.Now())
	victim.Start()
	victim.WaitReady(harness.JoinLimit)
	awaitAgreement(t, c, affected.Room)
	checkUndisturbed(t, machine, safe, start)
}
