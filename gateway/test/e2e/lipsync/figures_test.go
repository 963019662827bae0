//go:build e2e && long && bench && linux

package lipsync_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2ELipSyncFigures measures a viewer's first minute in Chromium.
func TestE2ELipSyncFigures(t *testing.T) {
	// The offsets of a window are reduced to their median, because a single one also depends on
	// the display's refresh and on the scheduler.
	const length, window = time.Minute, 10 * time.Second
	s := startStudio(t, gatewaytest.Build(t), 3*length, joinGOP)
	protocols := []string{"rtmp", "srt"}
	for _, protocol := range protocols {
		s.publish(t, protocol, protocol, "-re")
	}
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	pages := map[string]*gatewaytest.Page{}
	for _, protocol := range protocols {
		pages[protocol] = s.watch(browser, protocol)
	}
	from := time.Now()
	harness.Pause(t, length)
	for protocol, page := range pages {
		for i, offsets := range harness.MarkOffsets(page, from, length, window) {
			what := fmt.Sprintf("%s, after %v", protocol, time.Duration(i)*window)
			realtime.AtLeast(t, what+", marks", len(offsets), 8)
			if len(offsets) > 0 {
				realtime.AtMost(t, what+", offset of the sound", harness.Percentile(offsets, 50).Abs(), maxOffset)
			}
		}
		harness.CheckNoPageErrors(t, page)
	}
}
