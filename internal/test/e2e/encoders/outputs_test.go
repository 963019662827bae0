//go:build e2e && long && linux

package encoders_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2EHLSAndMix reads a publication with AAC, or its mix, by HLS.
func TestE2EHLSAndMix(t *testing.T) {
	for _, name := range []string{"rtmp/main", "rtmp/mix", "srt/main", "srt/mix"} {
		t.Run(name, func(t *testing.T) {
			protocol, program, _ := strings.Cut(name, "/")
			ffmpeg := gatewaytest.FFmpegs(t)[0]
			n := fixture.Start(t, func(c *gateway.Config) { c.FFmpeg, c.SRT, c.TranscodeSlots = ffmpeg, ":0", 4 })
			n.CreateRoom(t, "", `{"name":"demo","hls":true}`)
			// HLS gives B-frames negative composition offsets, by which ffmpeg's reader delays the video.
			bFrames := map[string]string{"main": "0", "mix": "3"}[program]
			publish(t, n, ffmpeg, protocol, "-c:v libx264 -preset veryfast -g 30 -c:a aac -bf "+bFrames)
			fixture.WaitLive(t, n.LocalURL(), "demo")
			if program == "mix" {
				fixture.RequestOK(t, n.Node, "PATCH", "/v1/rooms/demo", `{"mix":{"height":180},"program":"mix"}`)
				gatewaytest.Eventually(t, "both tracks are mixed", func() bool {
					return strings.Count(n.Do(t, "GET", "/v1/rooms/demo/mix", nil, "").Body, `"running"`) == 3
				})
			}
			harness.Pause(t, 5*harness.SettleTime) // the mix adapts to late audio
			fixture.HLSOpen(t, n)
			file := filepath.Join(t.TempDir(), "hls.mkv")
			recordingtest.FFmpeg(t, "-v", "fatal", "-i", n.LocalURL()+fixture.HLSIndex, "-t", "8", "-c", "copy", file)
			frames, offsets := recordingtest.Decode(t, file), recordingtest.Offsets(t, file)
			if t.Log(frames, offsets); slices.Min(frames) < 200 || len(offsets) < 5 || max(-offsets[0], offsets[len(offsets)-1]) > 45*time.Millisecond {
				t.Errorf("got %v frames and beeps %v after their flashes, want 200 frames and 5 beeps, all within 45 ms", frames, offsets)
			}
		})
	}
}

// TestE2EWithoutFFmpeg plays the track that needs no conversion, in a page that was waiting and
// in one that joins.
func TestE2EWithoutFFmpeg(t *testing.T) {
	for cause, tt := range map[string]struct{ protocol, options, plays string }{
		"audio-codec": {"rtmp", "-bf 0 -c:a aac", "__probe.presented > 60"},
		"b-frames":    {"srt", "-bf 2 -b_strategy 0 -c:a libopus", "q('video').currentTime > 2 && !q('video').paused && !q('video').muted"},
	} {
		t.Run(cause, func(t *testing.T) {
			b, n := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), startNode(t, "off")
			for i := range 2 {
				page := harness.Page{Page: b.Open(n.URL()+"/play/demo", gatewaytest.PageOptions{})}
				if i == 0 {
					page.Wait("connection", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.State == "connected" })
					publish(t, n, gatewaytest.FFmpegs(t)[0], tt.protocol, "-c:v libx264 -preset veryfast -g 30 "+tt.options)
				}
				page.Until(tt.plays)
				if cause == "b-frames" {
					page.Wait("sound", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.In("audio").TotalAudioEnergy > 0 })
					page.WaitText("#notice", "B-frames")
				}
				harness.CheckNoPageErrors(t, page.Page)
				page.Close()
			}
			gatewaytest.Eventually(t, "the publisher has the cause "+cause, func() bool {
				return strings.Contains(n.Do(t, "GET", n.SessionOf(t, "publisher")+"/status", nil, "").Body, `"cause":"`+cause+`"`)
			})
		})
	}
}
