//go:build e2e && long && linux

package failover_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// TestE2EClusterFreeze is acceptance test A4: a node is suspended, as in a VM migration
// or sleep, and then resumes.
func TestE2EClusterFreeze(t *testing.T) {
	t.Parallel()
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{})
	for i, d := range []time.Duration{300 * time.Millisecond, time.Second, 5 * time.Second, time.Minute} {
		victim := c.Nodes[i%len(c.Nodes)]
		affected, safe := harness.StartBroadcast(t, c, victim, "frozen"), harness.StartBroadcast(t, c, harness.OtherNodes(c, victim)[0], "safe")
		witness := c.Watch(affected.Room, safe.Room)
		harness.Pause(t, harness.SettleTime)
		startTime := time.Now()
		victim.Freeze()
		harness.Pause(t, d)
		victim.Thaw()
		thawed := time.Now()
		back := affected.AwaitRecovery(t, startTime)
		fenced := awaitAgreement(t, c, affected.Room, thawed)
		harness.Pause(t, 2*harness.SettleTime)
		w := harness.SummarizePlayback(t, startTime, time.Now().Add(-harness.SettleTime), safe.Audience)
		epochs := witness.Epochs(affected.Room)
		responses, conflicts := witness.Stop()
		t.Logf("A4: node stopped for %v: %d epochs of its room, its viewer has frames after %v, the nodes agree %v after it resumed; %d of %d responses conflict; elsewhere %v",
			d, epochs, back.Round(time.Millisecond), fenced.Round(time.Millisecond), len(conflicts), responses, w)
		if len(conflicts) > 0 {
			t.Errorf("two owners: %v", conflicts)
		}
		if d < 800*time.Millisecond && epochs != 1 {
			t.Errorf("a room moved although its node was suspended for only %v", d)
		}
		if w.Missing > 0 || back > d+returnLimit {
			t.Errorf("%d frames missing elsewhere; frames again after %v", w.Missing, back)
		}
		affected.Stop()
		safe.Stop()
	}
}

// awaitAgreement waits until all nodes report the same placement of a room, and returns
// the time elapsed from since.
func awaitAgreement(t *testing.T, c *gatewaytest.Cluster, room string, since time.Time) time.Duration {
	t.Helper()
	for time.Since(since) < harness.JoinLimit {
		placements := map[gatewaytest.Placement]int{}
		for _, n := range c.Nodes {
			if !n.Running() {
				continue
			}
			if p, err := n.Placement(t.Context(), room); err == nil {
				placements[p]++
			} else {
				placements[gatewaytest.Placement{}]++
			}
		}
		if _, unknown := placements[gatewaytest.Placement{}]; len(placements) == 1 && !unknown {
			return time.Since(since)
		}
		harness.Pause(t, 10*time.Millisecond)
	}
	t.Fatalf("the nodes do not agree on the owner of %s", room)
	return 0
}
