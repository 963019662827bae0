//go:build e2e && linux

// Package latency_test measures the latency settings in browsers.
package latency_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const fps = 30

// startShow publishes H264 and Opus with the marks of harness.WatchMarks to the room "show".
// The publisher ignores keyframe requests, so each viewer starts from the cache.
func startShow(t *testing.T, latency string) *gatewaytest.Binary {
	t.Helper()
	video, file := filepath.Join(t.TempDir(), "video.mp4"), filepath.Join(t.TempDir(), "show.mp4")
	harness.FFmpeg(t, "-f", "lavfi", "-i", "testsrc2=s=320x180:r=30:d=2,drawbox=w=32:h=32:c=black:t=fill,drawbox=w=32:h=32:c=white:t=fill:enable='between(mod(n,30),15,20)'",
		"-c:v", "libx264", "-preset", "ultrafast", "-g", "60", "-b:v", "600k", video)
	// A loop of encoded audio would shift at each repetition.
	harness.FFmpeg(t, "-stream_loop", "-1", "-i", video, "-f", "lavfi", "-i", "aevalsrc='0.8*sin(2*PI*1000*t)*between(t,0.5,0.6)':s=48000:d=2,aloop=-1:48000,asetpts=N/SR/TB",
		"-t", "300", "-c:v", "copy", "-c:a", "libopus", "-compression_level", "0", "-ac", "2", file)
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off"}})
	harness.Request(t, 201, "POST", node.URL+"/v1/rooms", fmt.Sprintf(`{"name":"show","latency":%q}`, latency))
	gatewaytest.StartProcess(t, "publisher", exec.Command(gatewaytest.Tool(t, "ffmpeg"), harness.LadderPublishArgs(file, node.URL+"/whip/show")...), nil)
	harness.AwaitRoom(t, node, "show")
	return node
}

func awaitVideo(page *gatewaytest.Page) {
	page.Wait("video", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.Presented > 0 })
}
