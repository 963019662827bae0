//go:build e2e && long && bench && linux

package adapt_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2EAdaptCost compares the CPU time of two nodes that serve equal audiences at the
// same time, one of them without bandwidth estimation. Receiving the feedback is most of the cost.
func TestE2EAdaptCost(t *testing.T) {
	on, off := newViewerGroup(t, 60), newViewerGroup(t, 60, "--adapt", "off")
	var ratios []float64
	for range 7 {
		a, b := on.node.CPU(t), off.node.CPU(t)
		on.measureDelay("with estimation", 6*time.Second)
		ratios = append(ratios, float64(on.node.CPU(t)-a)/float64(off.node.CPU(t)-b))
	}
	slices.Sort(ratios)
	t.Logf("processor time, on against off: %.2f", ratios)
	realtime.AtMost(t, "their median", ratios[len(ratios)/2], 1.2)
}
