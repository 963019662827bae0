//go:build e2e && long && linux

package hls_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2EHLSRepairRung packages sources that need the real transcoder's same-size rung.
func TestE2EHLSRepairRung(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		source string
		want   []string // the variants' sample entries
	}{
		{"long GOP", []string{"avc1"}},
		{"VP8", []string{"avc1"}},
		{"H265", []string{"avc1", "hvc1"}},
	} {
		t.Run(tt.source, func(t *testing.T) {
			ffmpeg := gatewaytest.FFmpegs(t)[0]
			b := fixture.StartRoom(t, func(c *gateway.Config) { c.FFmpeg, c.TranscodeSlots = ffmpeg, 1 })
			b.Set(`{"hls":true,"public":true,"transcode":"auto"}`)
			if token := b.Guest("ann"); tt.source == "long GOP" {
				gatewaytest.StartFFmpeg(t, b.Node.URL()+"/whip/demo/ann", gatewaytest.FFmpegOptions{Size: "160x96", FPS: 25, GOP: 250, Bitrate: "100k", Token: token})
				gatewaytest.Eventually(t, "demo is live", func() bool { return b.Node.IsLive("demo") })
			} else {
				fixture.HLSPublish(t, b.Node, "demo/ann", token,
					&recordingtest.Sender{Clip: recordingtest.Video(t, tt.source, recordingtest.Small)}, &recordingtest.Sender{Clip: recordingtest.Tone(t)})
			}
			fixture.HLSOpen(t, b.Node)
			_, index := fixture.Get(t, http.DefaultClient, b.Node.URL()+fixture.HLSIndex)
			var got []string
			for _, rest := range strings.Split(index, `CODECS="`)[1:] {
				got = append(got, rest[:4])
			}
			paths := fixture.HLSRenditions("demo", index)
			rung := slices.IndexFunc(paths, func(path string) bool { return strings.HasSuffix(path, "/t96.m3u8") })
			if !slices.Equal(got, tt.want) || rung < 0 {
				t.Fatalf("want the variants %v with the rung t96:\n%s", tt.want, index)
			}
			if _, media := fixture.Get(t, http.DefaultClient, b.Node.URL()+paths[rung]); !strings.Contains(media, "#EXT-X-TARGETDURATION:3\n") {
				t.Errorf("want target duration 3:\n%s", media)
			}
			hlsDecode(t, ffmpeg, b.Node.URL()+fixture.HLSIndex)
		})
	}
}
