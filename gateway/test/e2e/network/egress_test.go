//go:build e2e && long && linux

package network_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/bench"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// maxBurstLoss is the per cent of packets that a burst of joins may cost.
const maxBurstLoss = 0.5

// newNarrowUplink returns a link of 15 Mbit/s, which has room for five viewers.
func newNarrowUplink(t *testing.T, flags ...string) *uplink {
	t.Helper()
	u := newUplink(t, []string{gatewaytest.Build(t)}, flags...)
	u.shape("wan", "15mbit", "300ms")
	return u
}

// burst is the result of a burst of joins.
type burst struct {
	bench.Step
	dropShare     float64 // per cent of the packets that the node dropped, including the joins
	refusedEgress int
}

// joinInBurst lets five viewers join three others together.
func (u *uplink) joinInBurst(flags ...string) burst {
	u.t.Helper()
	dropped, sent, refused := u.dropped(), u.sent(), u.refused("egress")
	// The five join late in a keyframe interval, when the backlog is large.
	args := strings.Fields("bench --json --viewers 3,8 --settle 1500ms --duration 4s --whip " + u.node.URL + "/whip/burst --whep " + u.node.URL + "/whep/burst")
	out, err := u.client.Command(u.t.Context(), gatewaytest.Build(u.t), append(args, flags...)...).Output()
	var report bench.Report
	if err != nil || json.Unmarshal(out, &report) != nil || len(report.Steps) != 2 {
		u.t.Fatalf("bench: %v\n%s", err, out)
	}
	b := burst{report.Steps[1], 100 * (u.dropped() - dropped) / (u.sent() - sent), int(u.refused("egress") - refused)}
	u.t.Logf("%+v: %.2f %% lost, %.2f %% dropped including the joins, %.1f Mbit/s received", b.Viewers, b.Media.Loss, b.dropShare, b.Media.Mbit)
	return b
}

// checkBurst checks that the viewers that do not fit are refused, and that the others are not harmed.
func checkBurst(machine *realtime.Machine, b burst) {
	if refused := b.Viewers.Refused; refused == 0 || b.Join.RetryAfter != refused || b.refusedEgress < refused || b.Viewers.Silent != 0 {
		machine.Errorf("got %+v, %d refused for egress and %d with Retry-After; want some, and media for the others", b.Viewers, b.refusedEgress, b.Join.RetryAfter)
	}
	if b.Media.Loss >= maxBurstLoss || b.dropShare >= maxBurstLoss {
		machine.Errorf("got %.2f %% lost and %.2f %% dropped, want less than %v %%", b.Media.Loss, b.dropShare, maxBurstLoss)
	}
}

func TestE2EMaxEgressLimitsBurst(t *testing.T) {
	u := newNarrowUplink(t, "--max-egress", "15Mbit")
	machine := realtime.Watch(t)
	b := u.joinInBurst("--browser")
	checkBurst(machine, b)
	if b.Viewers.Connected != 5 || b.Viewers.Refused != 3 {
		machine.Errorf("got %+v, want five connected and three refused", b.Viewers)
	}
}

// learnCapacity overloads the link, and returns the limit in Mbit/s that the node has learned from that.
func (u *uplink) learnCapacity() float64 {
	u.t.Helper()
	overload := u.measure(8, "8s")
	limit := 8e-6 * u.metric("sluice_egress_limit_bytes_per_second")
	u.t.Logf("%d viewers lost %.1f %%; the learned limit is %.2f Mbit/s", overload.Viewers.Connected, overload.Media.Loss, limit)
	u.await("the link has drained", func() bool { return !u.refuses() })
	return limit
}

func TestE2ELearnedCapacityLimitsBurst(t *testing.T) {
	u := newNarrowUplink(t)
	machine := realtime.Watch(t)
	if u.learnCapacity() == 0 {
		machine.Fatalf("the node has learned no limit")
	}
	checkBurst(machine, u.joinInBurst())
}
