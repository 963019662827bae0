//go:build e2e && long && linux

package failover_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2EClusterPartition is acceptance test A5: the leader loses contact with the others
// while clients can still reach it. The simulation's TestRecoveryFromLinkFaults has the time
// limits, and the other faults of a link.
func TestE2EClusterPartition(t *testing.T) {
	impairLeader(t, gatewaytest.Impairment{Down: true}, func(c *gatewaytest.Cluster, victim *gatewaytest.Member, room string) {
		// The room has two owners until the link heals.
		reclaimRoom(t, c, harness.OtherNodes(c, victim)[1], room, victim.Name)
		if status, _, err := c.Claim(t.Context(), victim.URL, "alone"); status != http.StatusServiceUnavailable {
			t.Errorf("a claim without a majority: got %d, %v, want 503", status, err)
		}
	})
}

// TestE2EClusterLoss covers what the simulation cannot: its TCP connections lose no packets.
func TestE2EClusterLoss(t *testing.T) { losePackets(t, 10*time.Second) }

// losePackets loses 30 % of the packets between the leader and the others for d. It returns the
// result of impairLeader.
func losePackets(t *testing.T, d time.Duration) time.Duration {
	t.Helper()
	return impairLeader(t, gatewaytest.Impairment{Loss: 0.3}, func(c *gatewaytest.Cluster, _ *gatewaytest.Member, _ string) {
		claims := c.Claiming("lossy", c.Nodes...)
		harness.Pause(t, d)
		claims.Stop()
	})
}

// impairLeader impairs the leader's link while during runs with a room of that node. Media must
// continue on both sides. It returns how long the nodes then take to agree on the room's owner.
func impairLeader(t *testing.T, fault gatewaytest.Impairment, during func(c *gatewaytest.Cluster, victim *gatewaytest.Member, room string)) time.Duration {
	t.Helper()
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Lab: true})
	machine := realtime.Watch(t)
	victim := c.Leader()
	other := harness.OtherNodes(c, victim)[0]
	minor, major := harness.StartBroadcast(t, c, victim, "minor"), harness.StartBroadcast(t, c, other, "major")
	witness := c.Watch(minor.Room, major.Room)
	start := time.Now()
	victim.Link.AB.Set(fault)
	victim.Link.BA.Set(fault)
	during(c, victim, minor.Room)
	reclaimRoom(t, c, other, "there", "")
	checkUndisturbed(t, machine, minor, start)

	victim.Heal()
	healed := time.Now()
	awaitAgreement(t, c, minor.Room)
	untilAgreement := time.Since(healed)
	minor.AwaitRecovery(t, time.Now())
	checkUndisturbed(t, machine, major, start)
	checkOneOwner(t, witness)
	return untilAgreement
}
