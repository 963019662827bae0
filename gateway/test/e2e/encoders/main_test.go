//go:build e2e && linux

// Package encoders_test tests real encoders that publish by RTMP and SRT.
package encoders_test

import (
	"os/exec"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestMain(m *testing.M) {
	// The reader of gosrt's client, which only the tests use, blocks for good if it ends after Close.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("github.com/datarhei/gosrt.Dial.func1"))
}

// show has a flash and a beep in the middle of each second.
const show = "-re -f lavfi -i testsrc2=s=320x180:r=30,drawbox=c=white:t=fill:enable='between(mod(n,30),15,17)' " +
	"-re -f lavfi -i aevalsrc='0.8*sin(2*PI*1000*t)*between(mod(t,1),0.5,0.6)':s=48000 "

// startNode starts a node with the room "demo".
func startNode(t *testing.T, ffmpeg string) fixture.Node {
	t.Helper()
	n := fixture.Start(t, fixture.WithRecording, func(c *gateway.Config) { c.FFmpeg, c.SRT, c.TranscodeSlots = ffmpeg, ":0", 1 })
	n.CreateRoom(t, "", `{"name":"demo","wait":true}`)
	return n
}

// publish sends the show to the room's URL for a protocol.
func publish(t *testing.T, n fixture.Node, ffmpeg, protocol, options string) *gatewaytest.Process {
	t.Helper()
	var room struct{ URLs map[string]string }
	n.Get(t, "/v1/rooms/demo", &room)
	args := append(strings.Fields("-nostdin -v warning "+show+options), "-f", map[string]string{"rtmp": "flv", "srt": "mpegts"}[protocol], room.URLs[protocol])
	return gatewaytest.StartProcess(t, "ffmpeg", exec.Command(ffmpeg, args...), nil)
}

func wantPlayback(t *testing.T, b *gatewaytest.Browser, n fixture.Node, codec string) {
	t.Helper()
	page := b.Open(n.URL()+"/play/demo", gatewaytest.PageOptions{})
	defer page.Close()
	page.Wait("video and sound", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return r.In("video").Codec == "video/"+codec && r.In("video").FramesDecoded >= 60 && r.In("audio").TotalAudioEnergy > 0
	})
	page.Screenshot("encoder-" + codec)
	harness.CheckNoPageErrors(t, page)
}

// x264 and ffmpeg's defaults are B-frames, a keyframe every 250 frames, and AAC.
func TestE2EDefaultSettings(t *testing.T) {
	ffmpeg := gatewaytest.FFmpegs(t)[0]
	b, n := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), startNode(t, ffmpeg)
	publish(t, n, ffmpeg, "rtmp", "-c:v libx264 -c:a aac")
	wantPlayback(t, b, n, "H264")
}
