//go:build e2e && long && linux

package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

const (
	reclaimLimit = 2500 * time.Millisecond // until a dead node's room can be claimed, p95
	returnLimit  = 3500 * time.Millisecond // until its viewers have frames again, p95
)

// killTest kills one node per round and collects the recovery times.
type killTest struct {
	*testing.T
	c *gatewaytest.Cluster
	n int // rounds

	claimed, back []time.Duration
	missing       int
}

// round kills a room's owner or the leader while it and another node have viewers.
func (k *killTest) round(leader bool) {
	k.Helper()
	k.n++
	room := fmt.Sprintf("room-%d", k.n)
	victim := k.c.Leader()
	if !leader {
		victim = k.c.Nodes[k.n%len(k.c.Nodes)]
	}
	var others []*gatewaytest.Member
	for _, n := range k.c.Nodes {
		if n != victim {
			others = append(others, n)
		}
	}
	// The clients of the victim's room must reconnect. The viewer of another node's
	// room must be unaffected.
	affected, safe := harness.StartBroadcast(k.T, k.c, victim, room), harness.StartBroadcast(k.T, k.c, others[0], room+"-safe")
	idle := harness.ClaimRoomOn(k.T, k.c, victim, room+"-idle")
	harness.Pause(k.T, settleTime/2)
	startTime := time.Now()
	victim.Kill()
	k.claimed = append(k.claimed, reclaimRoom(k.T, k.c, others[1], idle, victim.Name))
	back := affected.AwaitRecovery(k.T, startTime)
	k.back = append(k.back, back)
	if back > returnLimit {
		k.Logf("killed at %s, back after %v: publisher %v, viewer %v", startTime.Format("05.000"), back, affected.Publisher.Steps(), affected.Viewer.Steps())
	}
	harness.Pause(k.T, settleTime)
	w := summarizePlayback(k.T, startTime.Add(-settleTime/4), time.Now().Add(-settleTime/2), safe.Audience)
	k.missing += w.missing
	affected.Stop()
	safe.Stop()
	victim.Start()
	victim.WaitReady(harness.JoinLimit)
}

// TestE2EClusterKill is acceptance test A3: it repeatedly kills the owner of rooms or
// the leader of the registry.
func TestE2EClusterKill(t *testing.T) {
	for _, victim := range []string{"owner", "leader"} {
		t.Run(victim, func(t *testing.T) {
			k := &killTest{T: t, c: gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{})}
			for range 20 {
				k.round(victim == "leader")
			}
			t.Logf("A3: %d kills of the %s: room claimed again after %v (p50), %v (p95), %v at most; own viewers have frames after %v (p50), %v (p95), %v at most; viewers elsewhere missed %d frames",
				k.n, victim, percentile(k.claimed, 50), percentile(k.claimed, 95), percentile(k.claimed, 100),
				percentile(k.back, 50), percentile(k.back, 95), percentile(k.back, 100), k.missing)
			if d := percentile(k.claimed, 95); d > reclaimLimit {
				t.Errorf("rooms can be claimed after %v", d)
			}
			if d := percentile(k.back, 95); d > returnLimit {
				t.Errorf("viewers have frames after %v", d)
			}
			if k.missing > 0 {
				t.Errorf("viewers of other nodes missed %d frames", k.missing)
			}
		})
	}
}
