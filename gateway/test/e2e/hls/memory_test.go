//go:build e2e && long && linux

package hls_test

import (
	"cmp"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// TestE2ESoakHLSMemory watches a node that transcodes, makes AAC and serves changing viewers.
// SLUICE_SOAK sets the time after the warm-up, such as 30m.
func TestE2ESoakHLSMemory(t *testing.T) {
	const warmUp = 150 * time.Second // the packager and the cache keep 60 s each
	soak, err := time.ParseDuration(cmp.Or(os.Getenv("SLUICE_SOAK"), "3m"))
	if err != nil {
		t.Fatal(err)
	}
	n, audio, video := hlsStartLadder(t)
	// watch returns the least of each figure in its last minute, which excludes passing peaks.
	watch := func(period time.Duration) (least [4]float64) {
		var samples [][4]float64
		for end := time.Now().Add(period); len(samples) == 0 || time.Now().Before(end); {
			audience := newHLSAudience(t, n.URL)
			for i := range 6 {
				audience.add(t, audio, video[i%len(video)])
			}
			audience.await(t, 90) // 15 s
			audience.close()
			if t.Failed() {
				t.FailNow()
			}
			heap := harness.LiveHeap(t, n)
			_, resident := n.GroupUsage(t)
			samples = append(samples, [4]float64{heap / (1 << 20), float64(resident) / (1 << 20), harness.Metric(t, n, "go_goroutines"), harness.Metric(t, n, "process_open_fds")})
		}
		for i := range least {
			least[i] = slices.MinFunc(samples[max(0, len(samples)-4):], func(a, b [4]float64) int { return cmp.Compare(a[i], b[i]) })[i]
		}
		return least
	}
	watch(warmUp - time.Minute)
	before, after := watch(time.Minute), watch(soak)
	for i, figure := range []struct {
		name  string
		slack float64
	}{{"MiB of live heap", 1}, {"MiB resident, with ffmpeg", 8}, {"goroutines", 2}, {"open files", 2}} {
		t.Logf("after %v: %.1f -> %.1f %s", soak, before[i], after[i], figure.name)
		if after[i] > 1.05*before[i]+figure.slack {
			t.Errorf("%s grew", figure.name)
		}
	}
	gatewaytest.Eventually(t, "the rung still has media", func() bool { return len(fixture.HLSParse(video[0], harness.FetchText(t, n.URL+video[0])).Gaps) == 0 })
}
