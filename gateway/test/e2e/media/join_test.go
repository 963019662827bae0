//go:build e2e && long && linux

package media_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// TestE2EFirstFrame checks that Chromium starts from the keyframe cache, and plays on in order.
func TestE2EFirstFrame(t *testing.T) {
	s := startChromiumShow(t, nil, h264Clip(t, "320x180", "400k"))
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for join := range 3 {
		before := s.keyframesSent()
		p := s.playFromCache(b, s.node.URL+"/play/demo", nil)
		// The displayed frame may be one newer than the callback reports, so a number may repeat.
		// It decreases only at a later keyframe, or if the page asks for a replay.
		var numbers []int
		decreases := 0
		for i, f := range p.Frames() {
			if f.Number < 0 {
				t.Errorf("join %d: frame %d has no readable number", join, i)
			}
			if i > 0 && f.Number < numbers[i-1] {
				decreases++
			}
			numbers = append(numbers, f.Number)
		}
		if allowed := s.keyframesSent() - before - 1 + p.Report().In("video").PliCount; decreases > allowed {
			t.Errorf("join %d: got the frames %v, want at most %d steps back", join, numbers, allowed)
		}
		harness.CheckNoPageErrors(t, p)
		p.Close()
	}
}
