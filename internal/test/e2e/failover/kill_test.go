//go:build e2e && long && linux

package failover_test

import (
	"context"
	"fmt"
	"net/http"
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
	harness.Pause(k.T, harness.SettleTime/2)
	startTime := time.Now()
	victim.Kill()
	k.claimed = append(k.claimed, reclaimRoom(k.T, k.c, others[1], idle, victim.Name))
	back := affected.AwaitRecovery(k.T, startTime)
	k.back = append(k.back, back)
	if back > returnLimit {
		k.Logf("killed at %s, back after %v: publisher %v, viewer %v", startTime.Format("05.000"), back, affected.Publisher.Steps(), affected.Viewer.Steps())
	}
	harness.Pause(k.T, harness.SettleTime)
	w := harness.SummarizePlayback(k.T, startTime.Add(-harness.SettleTime/4), time.Now().Add(-harness.SettleTime/2), safe.Audience)
	k.missing += w.Missing
	affected.Stop()
	safe.Stop()
	victim.Start()
	victim.WaitReady(harness.JoinLimit)
}

// TestE2EClusterKill is acceptance test A3: it repeatedly kills the owner of rooms or
// the leader of the registry.
func TestE2EClusterKill(t *testing.T) {
	t.Parallel()
	for _, victim := range []string{"owner", "leader"} {
		t.Run(victim, func(t *testing.T) {
			k := &killTest{T: t, c: gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{})}
			for range 20 {
				k.round(victim == "leader")
			}
			t.Logf("A3: %d kills of the %s: room claimed again after %v (p50), %v (p95), %v at most; own viewers have frames after %v (p50), %v (p95), %v at most; viewers elsewhere missed %d frames",
				k.n, victim, harness.Percentile(k.claimed, 50), harness.Percentile(k.claimed, 95), harness.Percentile(k.claimed, 100),
				harness.Percentile(k.back, 50), harness.Percentile(k.back, 95), harness.Percentile(k.back, 100), k.missing)
			if d := harness.Percentile(k.claimed, 95); d > reclaimLimit {
				t.Errorf("rooms can be claimed after %v", d)
			}
			if d := harness.Percentile(k.back, 95); d > returnLimit {
				t.Errorf("viewers have frames after %v", d)
			}
			if k.missing > 0 {
				t.Errorf("viewers of other nodes missed %d frames", k.missing)
			}
		})
	}
}

// reclaimRoom claims a room through at until a node other than lost owns it, and
// returns how long that took.
func reclaimRoom(t *testing.T, c *gatewaytest.Cluster, at *gatewaytest.Member, room, lost string) time.Duration {
	t.Helper()
	startTime := time.Now()
	var lastResult string
	for time.Since(startTime) < harness.JoinLimit {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		status, owner, err := c.Claim(ctx, at.URL, room)
		cancel()
		if status == http.StatusCreated && owner != lost {
			return time.Since(startTime)
		}
		lastResult = fmt.Sprint(status, owner, err)
		harness.Pause(t, 20*time.Millisecond)
	}
	t.Fatalf("%s cannot be claimed: %s", room, lastResult)
	return 0
}
