//go:build e2e && long && linux

package failover_test

import (
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// TestE2EClusterDisk is acceptance test A7: one node's disk is full, hung, slow or
// failing. Its media must continue, and so must claims on the other nodes.
func TestE2EClusterDisk(t *testing.T) {
	t.Parallel()
	disks := map[string]*gatewaytest.Disk{}
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Data: func(node string) string {
		disks[node] = gatewaytest.NewDisk(t, 48)
		return filepath.Join(disks[node].Dir, "data")
	}})
	d := 20 * time.Second
	wait := func(*gatewaytest.Disk) { harness.Pause(t, d) }
	cases := []struct {
		name  string
		begin func(*gatewaytest.Disk)
		end   func(*gatewaytest.Disk)
	}{
		{"full disk", (*gatewaytest.Disk).Fill, (*gatewaytest.Disk).Free},
		{"hung disk", (*gatewaytest.Disk).Freeze, (*gatewaytest.Disk).Thaw},
		{"writes of 10 ms", func(disk *gatewaytest.Disk) { disk.Slow(10*time.Millisecond, d) }, nil},
		{"writes of 500 ms", func(disk *gatewaytest.Disk) { disk.Slow(500*time.Millisecond, d) }, nil},
		{"failing disk", (*gatewaytest.Disk).Break, nil}, // last, because it cannot be undone
	}
	for _, f := range cases {
		for _, leads := range []bool{false, true} {
			victim := c.Leader()
			role := "leader"
			if !leads {
				victim, role = harness.OtherNodes(c, victim)[0], "follower"
			}
			on := harness.StartBroadcast(t, c, victim, "disk")
			harness.Pause(t, harness.SettleTime/2)
			startTime := time.Now()
			claims := c.Claiming("disk", harness.OtherNodes(c, victim)...)
			f.begin(disks[victim.Name])
			if f.end != nil {
				wait(disks[victim.Name])
				f.end(disks[victim.Name])
			}
			harness.Pause(t, 2*harness.SettleTime)
			w := harness.SummarizePlayback(t, startTime, time.Now().Add(-harness.SettleTime), on.Audience)
			taken := claims.Stop()
			away, granted, refused := gatewaytest.Away(taken)
			t.Logf("A7: %s at the %s: its media %v; %d rooms granted by the others, %d refused, none for %v at most",
				f.name, role, w, granted, refused, away.Round(time.Millisecond))
			for _, n := range c.Nodes {
				if !n.Running() {
					t.Fatalf("%s has ended", n.Name)
				}
			}
			if w.Missing > 0 {
				t.Errorf("%s: %d frames missing", f.name, w.Missing)
			}
			for _, c := range taken {
				// A hung disk on the leader is detected after 1.5 s and an election
				// follows, so the earliest claims may time out.
				inTime := f.name != "hung disk" || !leads || c.Status != http.StatusServiceUnavailable || c.Took < 3*time.Second
				if c.Status != http.StatusCreated && inTime {
					t.Errorf("%s: %s refused a room after %v: %d, %v", f.name, c.From, c.Took, c.Status, c.Err)
				}
			}
			on.Stop()
			if f.name == "failing disk" {
				break // a second one would leave no majority
			}
		}
	}
}
