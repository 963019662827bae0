//go:build e2e && linux

package failover_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// reclaimRoom claims a room through at until a node other than lost owns it.
func reclaimRoom(t *testing.T, c *gatewaytest.Cluster, at *gatewaytest.Member, room, lost string) {
	t.Helper()
	gatewaytest.Eventually(t, room+" has another owner than "+lost, func() bool {
		status, owner, _ := c.Claim(t.Context(), at.URL, room) // the room is claimed even if its session cannot be ended
		return status == http.StatusCreated && owner != lost
	})
}

// awaitAgreement waits until all running nodes report the same placement of a room.
func awaitAgreement(t *testing.T, c *gatewaytest.Cluster, room string) {
	t.Helper()
	gatewaytest.Eventually(t, "the nodes agree on the owner of "+room, func() bool {
		placements := map[gatewaytest.Placement]bool{}
		for _, n := range c.Nodes {
			if !n.Running() {
				continue
			}
			p, err := n.Placement(t.Context(), room)
			if err != nil || p.Owner == "" {
				return false
			}
			placements[p] = true
		}
		return len(placements) == 1
	})
}

// checkUndisturbed requires that the viewer gets every frame that was sent between from and now.
func checkUndisturbed(t *testing.T, machine *realtime.Machine, b harness.Broadcast, from time.Time) {
	t.Helper()
	to := time.Now()
	b.AwaitRecovery(t, to)
	if w := harness.SummarizePlayback(t, from, to, b.Audience); w.Missing > 0 {
		machine.Errorf("%s: %d of %d frames are missing; publisher %v, viewer %v", b.Room, w.Missing, w.Frames, b.Publisher.Steps(), b.Viewer.Steps())
	}
}

// checkOneOwner stops the witness, and requires that it saw one owner for each epoch.
func checkOneOwner(t *testing.T, witness *gatewaytest.Witness) {
	t.Helper()
	if responses, conflicts := witness.Stop(); responses == 0 || len(conflicts) > 0 {
		t.Errorf("got %d responses with the conflicts %v, want some and none", responses, conflicts)
	}
}
