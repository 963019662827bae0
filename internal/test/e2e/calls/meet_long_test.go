//go:build e2e && long && linux

package calls_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// TestE2EMeetOfFive needs an idle machine: one browser encodes 5 and decodes 20
// streams in real time, and a closing tab has only a moment to end its sessions.
func TestE2EMeetOfFive(t *testing.T) {
	runCall(t, callPlan{
		names:  []string{"Ann", "Ben Blue", "Cléo", "Dan", "Eve"},
		camera: "width=320&height=180&fps=15",
		adapt:  "on",
		joined: checkJoinTimes,
		leave:  (*gatewaytest.Page).CloseTab,
	})
}

// checkJoinTimes checks that only the newcomer's video streams started after the join,
// and logs how long they took.
func checkJoinTimes(t *testing.T, guests []*harness.Guest, pressed float64) {
	t.Helper()
	var took []time.Duration
	for _, g := range guests {
		for _, picture := range g.Pictures() {
			if picture.Moving > pressed {
				took = append(took, harness.Milliseconds(picture.Moving-pressed))
			}
		}
	}
	if want := 2 * (len(guests) - 1); len(took) != want {
		t.Errorf("%d video streams started with the newcomer, want %d: one in each direction per participant", len(took), want)
	}
	if len(took) > 0 {
		slices.Sort(took)
		t.Logf("%d in the call: video starts after a join: median %v, worst %v", len(guests), took[len(took)/2], took[len(took)-1])
	}
}

func TestE2EMeet(t *testing.T) {
	// Adaptation would pause the video of a browser that is short of CPU.
	// There is one microphone: as root, Chromium processes audio at real-time
	// priority, and several such streams starve the node and the pages' scripts.
	runCall(t, callPlan{names: []string{"Ann", "Ben Blue", "Cléo"}, camera: harness.TinyCamera, silent: 2, adapt: "off", leave: (*gatewaytest.Page).Close})
}
