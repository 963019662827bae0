//go:build e2e && linux

package media_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// The smoke tests run each real client once. They wait for results and set no
// limit on time or frame rate, so they pass on a slow or busy machine.

// smallCamera is the query of a publish page that needs little CPU.
const smallCamera = "?auto=1&codec=vp8&width=320&height=180&fps=30"

// awaitPlayback waits until a page has decoded more video of a codec and more audio.
func awaitPlayback(viewer *gatewaytest.Page, codec string) gatewaytest.Report {
	before := viewer.Wait(codec, harness.JoinLimit, func(r gatewaytest.Report) bool { return r.In("video").Codec == codec })
	return viewer.Wait("more video and audio", harness.JoinLimit, func(r gatewaytest.Report) bool {
		w := harness.WindowBetween(before, r)
		return w.Frames >= 15 && w.Energy > 0
	})
}

// Chromium plays ffmpeg, with the gateway in either DTLS role.
func TestE2ESmokeFFmpeg(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	harness.StartSmallFFmpeg(t, node.URL+"/whip/demo")
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	harness.AwaitRoom(t, node, "demo")
	for _, passive := range []bool{false, true} {
		viewer := b.Open(node.URL+"/play/demo", gatewaytest.PageOptions{Passive: passive})
		if r := awaitPlayback(viewer, "video/H264"); strings.Contains(r.Answer, "a=setup:active") != passive {
			t.Errorf("passive viewer %t: wrong DTLS role in the answer\n%s", passive, r.Answer)
		}
		harness.CheckNoPageErrors(t, viewer)
		viewer.Close()
	}
}

// Chromium publishes and plays, and both sides restart ICE within their sessions.
func TestE2ESmokeChromium(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := harness.PublishFromPage(t, b, node.URL+"/publish/demo"+smallCamera)
	viewer := b.Open(node.URL+"/play/demo", gatewaytest.PageOptions{})
	awaitPlayback(viewer, "video/VP8")
	for _, page := range []*gatewaytest.Page{viewer, publisher} {
		before := page.Report()
		page.RestartICE()
		page.Wait("a connection with new ICE credentials", harness.JoinLimit, func(r gatewaytest.Report) bool {
			return r.State == "connected" && ufrag(r.Answer) != ufrag(before.Answer) && ufrag(r.Offer) != ufrag(before.Offer)
		})
		awaitPlayback(viewer, "video/VP8")
		if got := page.Report().Session; got != before.Session {
			t.Errorf("got session %s after the restart, want %s", got, before.Session)
		}
	}
	harness.CheckNoPageErrors(t, publisher, viewer)
}
