//go:build e2e && linux

package calls_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// checkAllVideo waits until every guest sees moving video of every other guest.
func checkAllVideo(t *testing.T, guests []*harness.Guest) {
	t.Helper()
	for _, g := range guests {
		awaitMovingPictures(g, len(guests)-1)
	}
	// Check that the frame counts keep growing.
	before := make([]string, len(guests))
	for i, g := range guests {
		before[i] = frameCounts(g.Pictures())
	}
	for i, g := range guests {
		g.WaitFor(fmt.Sprintf(`((before) => window.__probe.pictures().every((one, i) => one.frames > before[i] + 5))(%s)`, before[i]), harness.JoinLimit)
	}
}

func frameCounts(pictures []gatewaytest.Picture) string {
	counts := make([]string, len(pictures))
	for i, p := range pictures {
		counts[i] = fmt.Sprint(p.Frames)
	}
	return "[" + strings.Join(counts, ",") + "]"
}

func awaitMovingPictures(g *harness.Guest, count int) {
	g.WaitFor(fmt.Sprintf(`(all => all.length === %d && all.every((one) => one.moving > 0))(window.__probe.pictures())`, count), harness.JoinLimit)
}
