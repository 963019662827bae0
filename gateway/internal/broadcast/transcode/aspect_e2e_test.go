//go:build e2e && linux

package transcode

import (
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// Rungs have square pixels, because VP8 has no others and WebRTC viewers ignore their shape.
func TestE2ERungsKeepTheDisplayAspect(t *testing.T) {
	codecs := []string{"H264", "H265"}
	forVersions(t, codecs, func(t *testing.T, i int, b *bed) {
		clip := recordingtest.Plain(t, codecs[i], recordingtest.Picture{Width: 180, Height: 144, Kbps: 100}, "red:sar=64/45")
		b.publish(&recordingtest.Sender{Clip: clip})
		b.want(sfu.Demand{H264: sfu.NeedAll})
		for _, want := range []struct {
			rid string
			size
		}{{"t32", size{56, 32}}, {"t102", size{180, 102}}} {
			c := b.watch(want.rid)
			c.waitMore(t, 1)
			if got := c.all()[0].Track; got.Width != want.width || got.Height != want.height {
				t.Fatalf("got %s at %dx%d, want %v", want.rid, got.Width, got.Height, want.size)
			}
		}
	})
}
