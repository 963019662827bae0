//go:build e2e && linux

package media_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// playViewers opens n viewers and, once they play steadily, observes them for d. sent
// returns the publisher's frame count. playViewers returns each viewer's statistics,
// the pages, and the number of frames sent during d.
func playViewers(t *testing.T, b *gatewaytest.Browser, url string, n int, d time.Duration, o gatewaytest.PageOptions, sent func() int) ([]harness.PlaybackWindow, []*gatewaytest.Page, int) {
	t.Helper()
	pages := make([]*gatewaytest.Page, n)
	for i := range pages {
		pages[i] = b.Open(url, o)
	}
	before := make([]gatewaytest.Report, n)
	for i, p := range pages {
		before[i] = p.WaitFrames(30, harness.JoinLimit)
	}
	// Let the viewers catch up with live, so that the measurement is of a steady state.
	harness.Pause(t, 2*time.Second)
	for i, p := range pages {
		before[i] = p.Report()
	}
	from := sent()
	harness.Pause(t, d)
	windows := make([]harness.PlaybackWindow, n)
	to := sent()
	for i, p := range pages {
		windows[i] = harness.WindowBetween(before[i], p.Report())
	}
	return windows, pages, to - from
}

// checkPlays fails the test if a viewer decoded less than 90 % of the frames or no
// audio.
func checkPlays(t *testing.T, windows []harness.PlaybackWindow, encoded int) {
	t.Helper()
	for i, w := range windows {
		t.Logf("viewer %d: %d of %d frames in %.1f s (%.1f/s), %d freezes", i, w.Frames, encoded, w.Seconds, w.Rate(), w.Freezes)
		if encoded == 0 || float64(w.Frames) < 0.9*float64(encoded) {
			t.Errorf("viewer %d decoded %d of %d frames, want 90 %%", i, w.Frames, encoded)
		}
		if w.Energy <= 0 {
			t.Errorf("viewer %d got no audio", i)
		}
	}
}

func ufrag(sdp string) string {
	_, rest, _ := strings.Cut(sdp, "a=ice-ufrag:")
	value, _, _ := strings.Cut(rest, "\r\n")
	return value
}
