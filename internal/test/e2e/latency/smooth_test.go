//go:build e2e && long && linux

package latency_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// From the handshake on, each packet takes between 20 and 220 ms.
func TestE2ESmooth(t *testing.T) {
	t.Run("in order", func(t *testing.T) { // as on a radio link
		wantSmooth(t, gatewaytest.Impairment{Delay: 20 * time.Millisecond, Stall: 200 * time.Millisecond}, 0, 98)
	})
	// When most packets are overtaken, Chromium at times drops a few frames that it has received.
	t.Run("reordered", func(t *testing.T) {
		wantSmooth(t, gatewaytest.Impairment{Delay: 120 * time.Millisecond, Jitter: 100 * time.Millisecond}, 2, 95)
	})
}

func wantSmooth(t *testing.T, jitter gatewaytest.Impairment, maxFreezes int, minPresented float64) {
	t.Helper()
	const (
		joins          = 3
		settle, length = 10 * time.Second, 20 * time.Second
		// Viewers notice sound that is earlier or later than this.
		earliest, latest = -45 * time.Millisecond, 125 * time.Millisecond
	)
	node := startShow(t, "smooth")
	began := time.Now()
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for i := range time.Duration(joins) {
		harness.Pause(t, keyframeInterval-(time.Since(began)+i*keyframeInterval/joins)%keyframeInterval)
		link := gatewaytest.NewUDPRelay(t, node.Media, uint64(i), nil, nil)
		link.Downlink(jitter)
		page := browser.Open(node.URL+"/embed/show?muted=0", gatewaytest.PageOptions{Light: true, Via: link})
		page.Resize(320, 180)
		awaitVideo(page)
		harness.WatchMarks(page)
		harness.Pause(t, settle)
		from, before := time.Now(), page.Report().In("video")
		p := measure(t, page, length)
		freezes := page.Report().In("video").FreezeCount - before.FreezeCount
		offsets := harness.MarkOffsets(page, from, length, length)[0]
		t.Logf("%v; %d freezes, and %d at the start; the sound is late by %v", p, freezes, before.FreezeCount, offsets)
		if freezes > maxFreezes || p.presented < minPresented {
			t.Errorf("want at most %d freezes, and at least %v %% of the frames", maxFreezes, minPresented)
		}
		if len(offsets) < 18 {
			t.Fatalf("got %d marks in %v", len(offsets), length)
		}
		if got := harness.Percentile(offsets, 50); got < earliest || got > latest {
			t.Errorf("the sound is late by a median of %v, want %v to %v", got, earliest, latest)
		}
		harness.CheckNoPageErrors(t, page)
		page.Close()
	}
}
