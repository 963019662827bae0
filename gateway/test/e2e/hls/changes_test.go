//go:build e2e && long && linux

package hls_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// Each player is the first viewer of a generation, whose playlists are mostly gaps.
func TestE2EHLSStartsAfterGaps(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true,"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	s.Publish("main", gatewaytest.FFmpegOptions{Size: "160x90", FPS: 15, GOP: 30, Bitrate: "80k"})
	gatewaytest.Eventually(t, "the room is live", func() bool { return strings.Contains(s.Call("GET", "/v1/rooms/show", ""), `"live":true`) })
	restart := func() {
		s.Call("PATCH", "/v1/rooms/show", `{"hls":false}`)
		gatewaytest.Eventually(t, "packaging has stopped", func() bool {
			return strings.Contains(harness.FetchText(t, "http://"+s.Node.Admin+"/metrics"), "\nsluice_hls_packagers 0\n")
		})
		s.Call("PATCH", "/v1/rooms/show", `{"hls":true}`)
	}
	for _, ffmpeg := range gatewaytest.FFmpegs(t) {
		hlsDecode(t, ffmpeg, s.URL+"/hls/show/index.m3u8")
		restart()
	}
	p := s.Watch("/play/show?mode=hls", gatewaytest.PageOptions{})
	p.Until(harness.PlaysHLS)
	p.HearTone()
	p.Until(`sluice.session.attempts === 1`)
	harness.CheckNoPageErrors(t, p.Page)
}

// The playlists go on when the next publisher adds audio, so the page must find that by itself.
func TestE2EPlayerHLSGainsAudio(t *testing.T) {
	s := harness.StartHLSShow(t, `"hls":true,"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	silent := gatewaytest.PublishClips(t, s.URL+"/whip/show/main", gatewaytest.Way{Token: "publish-key"},
		&recordingtest.Sender{Clip: recordingtest.Video(t, "H264", recordingtest.Small)})
	p := s.Watch("/play/show?mode=hls", gatewaytest.PageOptions{})
	p.Until(harness.PlaysHLS)
	silent.Close()
	s.Publish("main", gatewaytest.FFmpegOptions{})
	p.Until(harness.PlaysHLS + ` && q('#video').webkitAudioDecodedByteCount > 0`)
	harness.CheckNoPageErrors(t, p.Page)
}
