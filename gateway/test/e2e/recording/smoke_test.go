//go:build e2e && linux

package recording_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/recording"
)

// A recording of ffmpeg matches its manifest, decodes, and plays in Chromium.
func TestE2ESmokeRecording(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: harness.RecordFlags})
	publisher := harness.StartSmallFFmpeg(t, harness.RecordRoom(t, node.URL, "demo"))
	harness.AwaitRecording(t, node.URL, "demo", recording.Recording)
	from := publisher.Frames()
	page := openPlayer(t, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}))
	gatewaytest.Eventually(t, "ffmpeg has sent 60 more frames", func() bool { return publisher.Frames() >= from+60 })
	r := harness.StopRecording(t, node.URL, "demo")
	harness.DecodeRecording(t, r)
	resumeDownload(t, r.Parts[0].URL)
	page.Eval(fmt.Sprintf(`void (v.src = %q, v.playbackRate = 4, v.play())`, r.Parts[0].URL), nil)
	page.WaitFor(`v.ended && !v.error && v.videoWidth === 320`, harness.JoinLimit)
}
