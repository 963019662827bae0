//go:build e2e && long && linux

package network_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/bench"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// wantBurstLimited lets five viewers join three others together, on a link of 15 Mbit/s.
func (u *uplink) wantBurstLimited(flags ...string) {
	u.t.Helper()
	dropped, sent := u.dropped(), u.metric("sluice_rtp_out_packets_total")
	// The five join late in a keyframe interval, when the backlog is large.
	args := strings.Fields("bench --json --viewers 3,8 --settle 1500ms --duration 10s --whip " + u.node.URL + "/whip/burst --whep " + u.node.URL + "/whep/burst")
	out, err := u.client.Command(u.t.Context(), gatewaytest.Build(u.t), append(args, flags...)...).Output()
	var report bench.Report
	if err != nil || json.Unmarshal(out, &report) != nil || len(report.Steps) != 2 {
		u.t.Fatalf("bench: %v\n%s", err, out)
	}
	step := report.Steps[1]
	dropShare := 100 * (u.dropped() - dropped) / (u.metric("sluice_rtp_out_packets_total") - sent)
	u.t.Logf("%+v: %.2f %% lost, %.2f %% dropped including the joins, %.1f Mbit/s received", step.Viewers, step.Media.Loss, dropShare, step.Media.Mbit)
	if step.Viewers.Connected != 5 || step.Viewers.Silent != 0 || step.Join.RetryAfter != 3 || u.refused("egress") < 3 {
		u.t.Errorf("got %+v, want five with media, and three refused for egress with Retry-After", step.Viewers)
	}
	if step.Media.Loss >= 0.5 || dropShare >= 0.5 || step.Media.Mbit < 0.8*15 {
		u.t.Error("want less than 0.5 % lost and dropped, and 80 % of the link used")
	}
}

func TestE2EMaxEgressLimitsBurst(t *testing.T) {
	for _, flag := range []string{"--ignore-pli", "--browser"} {
		t.Run(flag[2:], func(t *testing.T) {
			u := newUplink(t, []string{gatewaytest.Build(t)}, "--max-egress", "15Mbit")
			u.shape("wan", "15mbit", "300ms")
			u.wantBurstLimited(flag)
		})
	}
}

func TestE2ELearnedCapacityLimitsBurst(t *testing.T) {
	u := newUplink(t, []string{gatewaytest.Build(t)})
	u.shape("wan", "15mbit", "300ms")
	overload := u.measure(8, "8s")
	limit := 8e-6 * u.metric("sluice_egress_limit_bytes_per_second")
	t.Logf("%d viewers lost %.1f %%; the learned limit is %.2f Mbit/s", overload.Viewers.Connected, overload.Media.Loss, limit)
	if limit < 13 || limit > 15.5 {
		t.Fatal("want a limit of 13 to 15.5 Mbit/s")
	}
	u.await("the link has drained", func() bool { return !u.refuses() })
	u.wantBurstLimited()
}
