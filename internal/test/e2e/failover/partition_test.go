//go:build e2e && long && linux

package failover_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// healLimit is how long a room may have two owners after a partition heals.
const healLimit = time.Second

// linkFault is an impairment of the link between one node and the others.
type linkFault struct {
	name    string
	leader  bool // affects the leader rather than a follower
	out, in gatewaytest.Impairment
}

func (f linkFault) isPartition() bool { return f.out.Down && f.in.Down }

var linkFaults = []linkFault{
	{name: "leader cut off", leader: true, out: gatewaytest.Impairment{Down: true}, in: gatewaytest.Impairment{Down: true}},
	{name: "follower cut off", out: gatewaytest.Impairment{Down: true}, in: gatewaytest.Impairment{Down: true}},
	{name: "leader cannot send", leader: true, out: gatewaytest.Impairment{Down: true}},
	{name: "follower cannot receive", in: gatewaytest.Impairment{Down: true}},
	{name: "30 % loss at the leader", leader: true, out: gatewaytest.Impairment{Loss: 0.3}, in: gatewaytest.Impairment{Loss: 0.3}},
	{name: "200 ms delay at the leader", leader: true, out: gatewaytest.Impairment{Delay: 100 * time.Millisecond}, in: gatewaytest.Impairment{Delay: 100 * time.Millisecond}},
}

// TestE2EClusterPartition is acceptance test A5: a node loses contact with the others
// while clients can still reach it.
func TestE2EClusterPartition(t *testing.T) {
	t.Parallel()
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Lab: true})
	for _, f := range linkFaults {
		t.Run(f.name, func(t *testing.T) { partition(t, c, f, time.Minute) })
	}
}

func partition(t *testing.T, c *gatewaytest.Cluster, f linkFault, d time.Duration) {
	t.Helper()
	victim := c.Leader()
	if !f.leader {
		victim = harness.OtherNodes(c, victim)[0]
	}
	rest := harness.OtherNodes(c, victim)
	minor, major := harness.StartBroadcast(t, c, victim, "minor"), harness.StartBroadcast(t, c, rest[0], "major")
	witness := c.Watch(minor.Room, major.Room)
	harness.Pause(t, harness.SettleTime)
	startTime := time.Now()
	victim.Link.AB.Set(f.out)
	victim.Link.BA.Set(f.in)
	// An isolated leader keeps its role for a moment, so wait before claiming on its
	// side.
	majority := c.Claiming("there", rest...)
	harness.Pause(t, time.Second)
	minority := c.Claiming("alone", victim)
	if f.isPartition() { // publish on the majority side too, so the room has two owners until the link heals
		reclaimRoom(t, c, rest[1], minor.Room, victim.Name)
	}
	harness.Pause(t, d)
	refused := minority.Stop()
	claimed := majority.Stop()
	epochs := witness.Epochs(minor.Room)
	during := time.Now()
	victim.Heal()
	healed := time.Now()
	fenced := awaitAgreement(t, c, minor.Room, healed)
	back := minor.AwaitRecovery(t, healed)
	harness.Pause(t, 2*harness.SettleTime)
	w := harness.SummarizePlayback(t, startTime, during.Add(-harness.SettleTime), minor.Audience, major.Audience)
	after := harness.SummarizePlayback(t, during, time.Now().Add(-harness.SettleTime), major.Audience)
	responses, conflicts := witness.Stop()
	_, granted, _ := gatewaytest.Away(refused)
	away, others, _ := gatewaytest.Away(claimed)
	t.Logf("A5: %s for %v: %d of %d rooms granted on its side, %d on the other, longest wait for a grant %v; both sides %v; after healing all agree in %v (%d epochs) and its viewer has frames after %v, %d frames missing elsewhere; %d of %d responses conflict",
		f.name, d, granted, len(refused), others, away.Round(time.Millisecond), w, fenced.Round(time.Millisecond), epochs, back.Round(time.Millisecond), after.Missing, len(conflicts), responses)
	if f.isPartition() && granted > 0 {
		t.Errorf("%d rooms granted without a majority", granted)
	}
	for _, r := range refused {
		if f.isPartition() && (r.Status != http.StatusServiceUnavailable || r.Took > 4*time.Second) {
			t.Errorf("a claim without a majority: %d, %v, after %v", r.Status, r.Err, r.Took)
		}
	}
	if others == 0 || len(conflicts) > 0 {
		t.Errorf("%d rooms granted by the majority; two owners: %v", others, conflicts)
	}
	// Our own clients may leave a node that the others consider dead, which costs them
	// a second or two (docs/cluster.md).
	if w.Missing > 0 || after.Missing > 0 {
		t.Errorf("%d frames missing during the fault, %d after; %v, %v", w.Missing, after.Missing, minor.Viewer.Steps(), minor.Publisher.Steps())
	}
	if fenced > healLimit {
		t.Errorf("the nodes agreed %v after the link healed", fenced)
	}
	minor.Stop()
	major.Stop()
}
