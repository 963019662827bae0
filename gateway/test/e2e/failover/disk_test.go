//go:build e2e && long && linux

package failover_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2EClusterDisk is acceptance test A7: one node's disk is full, hung or failing. Its
// media must continue, and so must claims on the other nodes. TestClaimsDuringDiskFaults in
// package cluster has their time limit, and slow disks.
func TestE2EClusterDisk(t *testing.T) {
	disks := map[string]*gatewaytest.Disk{}
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Data: func(node string) string {
		disks[node] = gatewaytest.NewDisk(t, 48)
		return filepath.Join(disks[node].Dir, "data")
	}})
	machine := realtime.Watch(t)
	for _, f := range []struct {
		name       string
		leads      bool
		begin, end func(*gatewaytest.Disk)
	}{
		{"full-follower", false, (*gatewaytest.Disk).Fill, (*gatewaytest.Disk).Free},
		{"full-leader", true, (*gatewaytest.Disk).Fill, (*gatewaytest.Disk).Free},
		{"hung-follower", false, (*gatewaytest.Disk).Freeze, (*gatewaytest.Disk).Thaw},
		{"hung-leader", true, (*gatewaytest.Disk).Freeze, (*gatewaytest.Disk).Thaw},
		{"failing-follower", false, (*gatewaytest.Disk).Break, nil}, // last, because it cannot be undone
	} {
		victim := c.Leader()
		if !f.leads {
			victim = harness.OtherNodes(c, victim)[0]
		}
		on := harness.StartBroadcast(t, c, victim, f.name)
		start := time.Now()
		f.begin(disks[victim.Name])
		claimRooms(t, c, harness.OtherNodes(c, victim), f.name+"-claimed")
		checkUndisturbed(t, machine, on, start)
		if f.end != nil {
			f.end(disks[victim.Name])
			reclaimRoom(t, c, victim, f.name+"-repaired", "")
			awaitAgreement(t, c, f.name+"-repaired")
		}
		for _, n := range c.Nodes {
			if !n.Running() {
				t.Fatalf("%s: %s has ended", f.name, n.Name)
			}
		}
		on.Stop()
	}
}

// claimRooms claims new rooms through the nodes in turn until 20 are granted. The pauses between
// them outlast the 1.5 s after which a node gives up on its disk.
func claimRooms(t *testing.T, c *gatewaytest.Cluster, nodes []*gatewaytest.Member, prefix string) {
	t.Helper()
	for i := range 20 {
		at, room := nodes[i%len(nodes)], fmt.Sprint(prefix, "-", i)
		gatewaytest.Eventually(t, at.Name+" grants "+room, func() bool {
			status, _, err := c.Claim(t.Context(), at.URL, room)
			if status != http.StatusCreated && status != http.StatusServiceUnavailable {
				t.Fatalf("%s: got %d, %v for %s, want 201, or 503 during an election", at.Name, status, err, room)
			}
			return status == http.StatusCreated
		})
		harness.Pause(t, 100*time.Millisecond)
	}
}
