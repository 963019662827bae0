//go:build e2e && long && linux

package calls_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// openTile plays a WHEP URL in a new video element, and returns the session's URL.
const openTile = `(async (url) => {
  const pc = new RTCPeerConnection();
  const video = Object.assign(document.createElement('video'), { autoplay: true, muted: true, className: 'budget' });
  video.srcObject = new MediaStream(['audio', 'video'].map((kind) => pc.addTransceiver(kind, { direction: 'recvonly' }).receiver.track));
  document.body.append(Object.assign(video, { pc }));
  await pc.setLocalDescription();
  const response = await fetch(url, { method: 'POST', headers: { 'Content-Type': 'application/sdp' }, body: pc.localDescription.sdp });
  await pc.setRemoteDescription({ type: 'answer', sdp: await response.text() });
  return new URL(response.headers.get('Location'), location).pathname;
})(%q)`

// TestE2EBudget plays four simulcast publications in Chromium over one emulated link, which has
// room for one high layer and little else.
func TestE2EBudget(t *testing.T) {
	const kbps, tiles, window = 2000, 4, 15 * time.Second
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
	var offered atomic.Int64 // bytes, with IP and UDP headers
	link := gatewaytest.NewUDPRelay(t, n.MediaAddr(), 1, nil, func(b []byte, _ gatewaytest.Fate) { offered.Add(int64(len(b) + 28)) })
	page := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(n.LocalURL()+"/", gatewaytest.PageOptions{Via: link})
	sessions := make([]string, tiles)
	for tile := range sessions {
		page.Eval(fmt.Sprintf(openTile, fmt.Sprintf("/whep/demo/p%d?%s", tile, fixture.BudgetQuery)), &sessions[tile])
	}
	widths := func() (list []int) {
		page.Eval(`[...document.querySelectorAll('video.budget')].map((v) => v.videoWidth)`, &list)
		return list
	}
	prioritize := func(tile, priority int) {
		n.DoJSON(t, "POST", sessions[tile]+"/layer", "", fmt.Sprintf(`{"priority":%d}`, priority))
	}
	await := func(what string, within time.Duration, holds func([]int) bool) {
		t.Helper()
		from := time.Now()
		testwait.Eventually(t, what, func() bool { return holds(widths()) })
		t.Logf("%s: the widths are %v after %v", what, widths(), time.Since(from).Round(time.Millisecond))
		if time.Since(from) > testwait.Limit(within) {
			t.Errorf("want at most %v", within)
		}
	}
	onlyHigh := func(speaker int) func([]int) bool {
		return func(w []int) bool {
			return w[speaker] == harness.HighLayer && slices.Max(slices.Delete(slices.Clone(w), speaker, speaker+1)) < harness.HighLayer
		}
	}
	allHigh := func(w []int) bool { return slices.Min(w) == harness.HighLayer }
	prioritize(0, 1)
	await("a wide link", 10*time.Second, allHigh)
	harness.Pause(t, 3*time.Second)

	link.Downlink(gatewaytest.Narrow(kbps))
	await("a narrow link", 10*time.Second, onlyHigh(0))
	harness.Pause(t, 5*time.Second)
	bytes, dropped, from := offered.Load(), link.Down.Counts().Overflowed, time.Now()
	for ; time.Since(from) < window; harness.Pause(t, 250*time.Millisecond) {
		if w := widths(); !onlyHigh(0)(w) {
			t.Fatalf("the widths became %v", w)
		}
	}
	rate := float64(offered.Load()-bytes) * 8 / 1000 / time.Since(from).Seconds()
	dropped = link.Down.Counts().Overflowed - dropped
	t.Logf("%.0f kbit/s were sent into the link of %d, which dropped %d packets", rate, kbps, dropped)
	if rate >= kbps || dropped > 20 {
		t.Error("want less than its rate, and at most 20 drops")
	}

	prioritize(0, 0)
	prioritize(2, 1)
	await("another speaker", 2*time.Second, onlyHigh(2))
	link.Downlink(gatewaytest.Narrow(0))
	await("a wide link again", 10*time.Second, allHigh)
}
