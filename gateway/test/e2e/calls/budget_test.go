//go:build e2e && long && linux

package calls_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// openTile plays a WHEP URL in a new video element, and returns the session's URL.
const openTile = `(async (url) => {
  const pc = new RTCPeerConnection();
  const video = Object.assign(document.createElement('video'), { autoplay: true, muted: true, className: 'budget', width: 96 });
  video.srcObject = new MediaStream(['audio', 'video'].map((kind) => pc.addTransceiver(kind, { direction: 'recvonly' }).receiver.track));
  document.body.append(Object.assign(video, { pc }));
  await pc.setLocalDescription();
  const response = await fetch(url, { method: 'POST', headers: { 'Content-Type': 'application/sdp' }, body: pc.localDescription.sdp });
  await pc.setRemoteDescription({ type: 'answer', sdp: await response.text() });
  return new URL(response.headers.get('Location'), location).pathname;
})(%q)`

// TestE2EBudget plays two simulcast publications in Chromium over one emulated link, which has
// room for only one high layer. The budget follows a real browser's feedback; internal/rtc/egress/adapt
// checks how soon and how steadily.
func TestE2EBudget(t *testing.T) {
	const kbps, tiles = 1600, 2
	n := fixture.Start(t)
	var videos [3][]byte
	for i, rate := range []int{100, 300, 900} {
		videos[i] = harness.SteadyVideo(t, harness.LowLayer<<i, rate)
	}
	for tile := range tiles {
		var encoders []*gatewaytest.Encoder
		for i, video := range videos {
			encoders = append(encoders, gatewaytest.NewEncoder(fmt.Sprint(harness.LowLayer<<i), video))
		}
		gatewaytest.PublishClips(t, fmt.Sprint(n.LocalURL(), "/whip/demo/p", tile), gatewaytest.Way{}, gatewaytest.Senders(encoders, recordingtest.Tone(t))...)
	}
	fixture.WaitPublications(t, n, "demo", tiles)
	link := gatewaytest.NewUDPRelay(t, n.MediaAddr(), 1, nil, nil)
	page := harness.Page{Page: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(n.LocalURL()+"/", gatewaytest.PageOptions{Via: link, Light: true})}
	sessions := make([]string, tiles)
	for tile := range sessions {
		page.Eval(fmt.Sprintf(openTile, fmt.Sprintf("/whep/demo/p%d?%s", tile, fixture.BudgetQuery)), &sessions[tile])
	}
	prioritize := func(tile, priority int) {
		n.DoJSON(t, "POST", sessions[tile]+"/layer", "", fmt.Sprintf(`{"priority":%d}`, priority))
	}
	awaitHigh := func(first, second bool) {
		page.Until(fmt.Sprintf(`[...document.querySelectorAll('video.budget')].map((v) => v.videoWidth === %d).join() === '%v,%v'`, harness.HighLayer, first, second))
	}
	prioritize(0, 1)
	awaitHigh(true, true)
	link.Downlink(gatewaytest.Narrow(kbps))
	awaitHigh(true, false)
	prioritize(0, 0)
	prioritize(1, 1)
	awaitHigh(false, true)
	link.Downlink(gatewaytest.Narrow(0))
	awaitHigh(true, true)
}
