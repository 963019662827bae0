//go:build e2e && long && linux

package gateway_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// Each player is the first viewer of a generation, whose playlists are mostly gaps.
func TestE2EHLSStartsAfterGaps(t *testing.T) {
	s := startHLSShow(t, `"hls":true,"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	s.publish("main", gatewaytest.FFmpegOptions{Size: "160x90", FPS: 15, GOP: 30, Bitrate: "80k"})
	gatewaytest.Eventually(t, "the room is live", func() bool { return strings.Contains(s.call("GET", "/v1/rooms/show", ""), `"live":true`) })
	restart := func() {
		s.call("PATCH", "/v1/rooms/show", `{"hls":false}`)
		gatewaytest.Eventually(t, "packaging has stopped", func() bool {
			return strings.Contains(fetchText(t, "http://"+s.node.Admin+"/metrics"), "\nsluice_hls_packagers 0\n")
		})
		s.call("PATCH", "/v1/rooms/show", `{"hls":true}`)
	}
	for _, ffmpeg := range gatewaytest.FFmpegs(t) {
		hlsDecode(t, ffmpeg, s.url+"/hls/show/index.m3u8")
		restart()
	}
	p := s.watch("/play/show?mode=hls", gatewaytest.PageOptions{})
	p.until(playsHLS)
	p.hearTone()
	p.until(`sluice.session.attempts === 1`)
	checkNoPageErrors(t, p.Page)
}

// The playlists go on when the next publisher adds audio, so the page must find that by itself.
func TestE2EPlayerHLSGainsAudio(t *testing.T) {
	s := startHLSShow(t, `"hls":true,"public":true`, gatewaytest.BinaryOptions{}, gatewaytest.BrowserOptions{})
	silent := gatewaytest.PublishClips(t, s.url+"/whip/show/main", gatewaytest.Way{Token: "publish-key"},
		&recordingtest.Sender{Clip: recordingtest.Video(t, "H264", recordingtest.Small)})
	p := s.watch("/play/show?mode=hls", gatewaytest.PageOptions{})
	p.until(playsHLS)
	silent.Close()
	s.publish("main", gatewaytest.FFmpegOptions{})
	p.until(playsHLS + ` && q('#video').webkitAudioDecodedByteCount > 0`)
	checkNoPageErrors(t, p.Page)
}
