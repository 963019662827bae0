//go:build e2e && long && linux

package network_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// TestE2ERedundantAudio publishes and plays RED with Chromium over a link with a 50 ms
// round trip that loses packets both to and from the gateway.
func TestE2ERedundantAudio(t *testing.T) {
	const delay = 25 * time.Millisecond
	l := harness.NewLossyLab(t)
	l.Link.Set(gatewaytest.Impairment{Delay: delay})
	publisher := l.Browser.Open(l.Node.URL+"/publish/demo?auto=1&codec=vp8&width=320&height=180&fps=15&bitrate=200", gatewaytest.PageOptions{})
	sent := publisher.Wait("audio sent", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.Out("audio").PacketsSent > 10 })
	viewer := l.Browser.Open(l.Node.URL+"/play/demo", gatewaytest.PageOptions{})
	received := viewer.Wait("audio decoded", harness.JoinLimit, func(r gatewaytest.Report) bool {
		in := r.In("audio")
		return in.PacketsReceived > 25 && in.TotalSamplesReceived-in.ConcealedSamples > 24000
	})
	awaitRED(t, publisher, l.ToSrv, sent.Out("audio").SSRC)
	awaitRED(t, viewer, l.ToCli, received.In("audio").SSRC)

	steps := []struct{ loss, target float64 }{{1, 1}, {5, 2}, {10, 5}} // per cent
	for _, step := range steps {
		l.Link.Set(gatewaytest.Impairment{Delay: delay, Loss: step.loss / 100})
		before := viewer.Report().In("audio")
		harness.Pause(t, 20*time.Second)
		after := viewer.Wait("more audio", harness.JoinLimit, func(r gatewaytest.Report) bool {
			return r.In("audio").TotalSamplesReceived > before.TotalSamplesReceived
		}).In("audio")
		concealed := after.ConcealedSince(before)
		t.Logf("%.0f %% loss each way: %.2f %% of the samples concealed (target: below %.0f %%); the viewer got %d packets and missed %d",
			step.loss, concealed, step.target, after.PacketsReceived-before.PacketsReceived, after.PacketsLost-before.PacketsLost)
		if concealed >= step.target {
			t.Errorf("%.0f %% loss: got %.2f %% concealed, want below %.0f %%", step.loss, concealed, step.target)
		}
	}
}

// awaitRED waits until a page's audio is RED on the link, and checks that in-band FEC was kept.
func awaitRED(t *testing.T, p *gatewaytest.Page, link *gatewaytest.RTPCounter, ssrc uint32) {
	t.Helper()
	r := p.Wait("RED on the link", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return strings.Contains(r.Answer, fmt.Sprintf("a=rtpmap:%d red/48000/2", link.Counts()[ssrc].PayloadType))
	})
	if !strings.Contains(r.Answer, "useinbandfec=1") {
		t.Errorf("no in-band FEC in the answer\n%s", r.Answer)
	}
}
