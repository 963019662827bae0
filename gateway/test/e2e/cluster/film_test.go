//go:build e2e && long && linux

package cluster_test

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

const (
	filmCell  = 16   // pixels; sixteen cells fit into a small frame
	filmCycle = 1024 // frames; it divides the cycle of a barcode
)

// numberedFilm returns a small video with a number in each frame. It is exactly one
// number cycle long, so it can loop without a break in the numbers.
func numberedFilm(t *testing.T) []byte {
	t.Helper()
	file := filepath.Join(t.TempDir(), "film.h264")
	harness.FFmpeg(t, "-f", "lavfi", "-i", "testsrc=size=320x180:rate=30",
		"-vf", gatewaytest.SmallBarcodeFilter(0, filmCell), "-c:v", "libx264", "-profile:v", "baseline", "-preset", "ultrafast",
		"-pix_fmt", "yuv420p", "-bf", "0", "-g", "32", "-keyint_min", "32", "-sc_threshold", "0", "-b:v", "200k",
		"-x264-params", "aud=0:repeat-headers=1", "-frames:v", strconv.Itoa(filmCycle), "-f", "h264", file)
	film, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return film
}

// decodedFrames returns the frames of a studio's video that a page has decoded. A frame
// shows only the low bits of its number; the rest follow from the frames sent before
// it.
func decodedFrames(p *gatewaytest.Page, s *gatewaytest.Studio) *gatewaytest.Reel {
	var r gatewaytest.Reel
	for _, f := range p.Decoded() {
		newest := s.Sent.Newest(f.At)
		if n := newest - ((newest-f.Number)%filmCycle+filmCycle)%filmCycle; f.Number >= 0 && n >= 0 {
			r.Saw(n, f.At)
		}
	}
	return &r
}

// awaitDecoded waits until a page has decoded a frame that is sent after now, and sums up the
// frames that it has decoded between from and to.
func awaitDecoded(t *testing.T, p *gatewaytest.Page, s *gatewaytest.Studio, from, to time.Time) harness.PlaybackSummary {
	t.Helper()
	var decoded *gatewaytest.Reel
	newest := s.Sent.Last()
	gatewaytest.Eventually(t, "the page decodes new frames", func() bool {
		harness.Pause(t, 200*time.Millisecond) // reading the frames is expensive
		decoded = decodedFrames(p, s)
		return decoded.Last() > newest
	})
	return harness.SummarizePlayback(t, from, to, harness.Audience{Studio: s, Seen: []*gatewaytest.Reel{decoded}})
}

// openFilm opens the player of the room "film", and waits until it has caught up.
func openFilm(b *gatewaytest.Browser, c *gatewaytest.Cluster) *gatewaytest.Page {
	p := b.Open(c.Balancer.URL+"/play/film", gatewaytest.PageOptions{Decoded: true, Cell: filmCell})
	p.Resize(480, 400) // pages are drawn in software
	p.WaitFrames(60, harness.JoinLimit)
	return p
}
