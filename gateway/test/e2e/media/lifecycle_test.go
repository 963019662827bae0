//go:build e2e && long && linux

package media_test

import (
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestE2EPublisherReturns replaces the publisher with another ffmpeg with new SSRCs,
// and then with a browser that uses another codec. The viewer must keep its session.
func TestE2EPublisherReturns(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	first := harness.StartSmallFFmpeg(t, node.URL+"/whip/demo")
	harness.AwaitRoom(t, node, "demo") // otherwise the page would POST more than once
	viewer := b.Open(node.URL+"/play/demo", gatewaytest.PageOptions{})
	viewer.WaitFrames(15, harness.JoinLimit)

	_ = first.Stop() // ffmpeg's exit status says nothing about the node
	second := harness.StartSmallFFmpeg(t, node.URL+"/whip/demo")
	checkResumes(t, viewer, "video/H264", second.Frames)

	_ = second.Stop()
	third := harness.PublishFromPage(t, b, node.URL+"/publish/demo"+slowCamera)
	checkResumes(t, viewer, "video/VP8", harness.EncodedFrames(third))
	harness.CheckNoPageErrors(t, viewer, third)
}

// checkResumes waits for frames of the codec and checks that playback continues.
func checkResumes(t *testing.T, viewer *gatewaytest.Page, codec string, sent func() int) {
	t.Helper()
	was := viewer.Report().In("video").FramesDecoded
	viewer.Wait("frames of the new publisher", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return r.In("video").Codec == codec && r.In("video").FramesDecoded > was+15
	})
	checkPlays(t, 30, sent, viewer)
	if after := viewer.Report(); after.Posts != 1 || after.Connections != 1 {
		t.Errorf("the viewer has made %d POSTs and %d connections, want 1 each", after.Posts, after.Connections)
	}
}

// TestE2EStop sends SIGTERM. Each viewer must get close_notify, and the node must exit without an error.
func TestE2EStop(t *testing.T) {
	node, vp8 := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{}), fixture.CodecNamed(t, "VP8")
	gatewaytest.Publish(t, node.URL, "demo", 30, vp8)
	harness.AwaitRoom(t, node, "demo")
	// Without ICE's timeouts, only close_notify can close a viewer's transport.
	patient := func(s *webrtc.SettingEngine) { s.SetICETimeouts(time.Hour, time.Hour, 2*time.Second) }
	viewers := make([]*gatewaytest.Viewer, 10)
	for i := range viewers {
		viewers[i] = gatewaytest.ViewWith(t, node.URL, "demo", patient, vp8)
	}
	for _, v := range viewers {
		fixture.NextFrame(t, v)
	}
	if err := node.Stop(); err != nil {
		t.Errorf("exit: %v", err)
	}
	for _, v := range viewers {
		testwait.Eventually(t, "a viewer gets close_notify", func() bool { return v.PC.SCTP().Transport().State() == webrtc.DTLSTransportStateClosed })
	}
}
