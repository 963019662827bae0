//go:build e2e && long && bench && linux

package hls_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// holdBack is a player's buffer. It stalls if a part takes longer.
const holdBack = 1500 * time.Millisecond

// reportPlayback watches pages at the same time, and reports the figures of each by its name.
func reportPlayback(t *testing.T, limit time.Duration, names []string, players ...barcodePlayer) {
	t.Helper()
	harness.Pause(t, hlsSettle)
	for i, seen := range observeHLS(t, 15*time.Second, players...) {
		t.Logf("%s: %v behind the publisher at the median", names[i], seen.median)
		realtime.AtMost(t, names[i]+": delay at p95", seen.p95, limit)
		realtime.AtMost(t, names[i]+": stalls", seen.stalls, 0)
		realtime.AtLeast(t, names[i]+": frames", seen.frames, 100)
	}
}

func TestE2EHLSPlayerFigures(t *testing.T) {
	t.Run("30fps", func(t *testing.T) {
		direct := startBarcodeShow(t, 30, gatewaytest.BinaryOptions{})
		cached := direct.behindNginx(t)
		first, second := direct.play(), cached.play()
		cached.addCrowd(t)
		reportPlayback(t, 2*time.Second, []string{"direct", "in a crowd behind nginx"}, first, second)
	})
	// The cache lock delays all but the first request for an object. The playlists hold back
	// 500 ms more at this rate.
	t.Run("10fps", func(t *testing.T) {
		direct := startBarcodeShow(t, 10, gatewaytest.BinaryOptions{})
		cached := direct.behindNginx(t)
		reportPlayback(t, 2500*time.Millisecond, []string{"direct", "first behind nginx", "second behind nginx", "third behind nginx"},
			direct.play(), cached.play(), cached.play(), cached.play())
	})
	t.Run("Shaka", func(t *testing.T) {
		reportPlayback(t, 4*time.Second, []string{"Shaka Player"}, startBarcodeShow(t, 30, gatewaytest.BinaryOptions{}).playInShaka(t))
	})
}

func TestE2EHLSAudienceFigures(t *testing.T) {
	n, audio, video := hlsStartLadder(t)
	one, many := playBehindNginx(t, n, 1000, 100, audio, video[0])
	rate := func(p hlsProgress) float64 { return float64(p.fewest) / p.took.Seconds() }
	realtime.AtLeast(t, "parts a second for one viewer", rate(one), 5)
	realtime.AtLeast(t, "parts a second for the slowest of 1,000", rate(many), 0.9*rate(one))
	realtime.AtMost(t, "longest wait for a part", max(one.pause, many.pause), holdBack)
}

// The 1,000 connections count as 47 MiB. The budget is more than twice that, so that only
// requests give way. Under ulimit -d, the default is less.
func TestE2EHLSParkedFigures(t *testing.T) {
	r := parkRequests(t, "--http-memory", "108MiB")
	realtime.AtMost(t, "reloads without a response", r.unanswered, 0)
	realtime.AtLeast(t, "share of the reloads that got 503", r.refusedShare, 0.9)
	realtime.AtMost(t, "median time until the 503", r.medianRefusal, 5*time.Second)
	realtime.AtMost(t, "the viewer's slowest part", r.slowestPart, holdBack)
}

func TestE2EPlayerFallbackFigures(t *testing.T) {
	s, _ := startBlockedShow(t)
	viewer := s.Watch("/embed/show?muted=0", gatewaytest.PageOptions{})
	viewer.Until(harness.PlaysHLS)
	r := viewer.Report()
	realtime.AtMost(t, "first frame after the first attempt with WebRTC", harness.Milliseconds(r.FirstFrame-r.Started), 10*time.Second)
}
