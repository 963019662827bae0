//go:build e2e && long && linux

package latency_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// The floor is the delay of a browser that is forced to play without a buffer.
func TestE2ELowest(t *testing.T) {
	const joins, margin = 10, 10 * time.Millisecond
	node := startShow(t, "lowest")
	began := time.Now()
	plain := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	forced := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{FieldTrials: "WebRTC-ForcePlayoutDelay/min_ms:0,max_ms:0/"})
	join := func(name string, b *gatewaytest.Browser, query string) time.Duration {
		page := b.Open(node.URL+"/embed/show?muted=0"+query, gatewaytest.PageOptions{Light: true})
		defer page.Close()
		page.Resize(320, 180) // less to draw
		awaitVideo(page)
		harness.Pause(t, time.Second)
		p := measure(t, page, 1500*time.Millisecond)
		t.Logf("%s: %v", name, p)
		harness.CheckNoPageErrors(t, page)
		return p.delay
	}
	var lowest, floors []time.Duration
	for i := range time.Duration(joins) {
		// Each join finds another share of a keyframe interval in the cache.
		harness.Pause(t, keyframeInterval-(time.Since(began)+i*keyframeInterval/joins)%keyframeInterval)
		lowest = append(lowest, join("lowest", plain, ""))
		floors = append(floors, join("forced", forced, "&latency=auto"))
	}
	join("auto", plain, "&latency=auto")
	worst, floor := slices.Max(lowest), harness.Percentile(floors, 50)
	t.Logf("lowest: %v to %v; forced: %v to %v, median %v", slices.Min(lowest), worst, slices.Min(floors), slices.Max(floors), floor)
	if worst > floor+margin {
		t.Errorf("got %v after the worst join, want at most %v above the floor of %v", worst, margin, floor)
	}
}
