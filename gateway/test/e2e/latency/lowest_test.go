//go:build e2e && long && linux

package latency_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// The control is a browser that is forced to play without a buffer.
func TestE2EControlLowest(t *testing.T) {
	node := startShow(t, "lowest")
	began := time.Now()
	plain := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	forced := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{FieldTrials: "WebRTC-ForcePlayoutDelay/min_ms:0,max_ms:0/"})
	join := func(b *gatewaytest.Browser, query string) *gatewaytest.Page {
		page := b.Open(node.URL+"/embed/show?muted=0"+query, gatewaytest.PageOptions{Light: true})
		page.Resize(320, 180) // less to draw
		awaitVideo(page)
		return page
	}
	var delays [2][]time.Duration
	for i := range realtime.Pairs {
		awaitPhase(t, began, i, realtime.Pairs)
		pages := [2]*gatewaytest.Page{join(plain, ""), join(forced, "&latency=auto")}
		harness.Pause(t, time.Second)
		for _, page := range pages {
			recordFrames(page)
		}
		harness.Pause(t, 1500*time.Millisecond)
		for side, page := range pages {
			p := measure(t, page)
			t.Logf("%s: %v", page.URL, p)
			delays[side] = append(delays[side], p.delay)
		}
		for _, page := range pages {
			harness.CheckNoPageErrors(t, page)
			page.Close()
		}
	}
	realtime.Compare(t, "delay from receipt to presentation", delays[0], delays[1], 10*time.Millisecond)
}
