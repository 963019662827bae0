//go:build e2e && long && linux

package network_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// redDelay is half the round trip of a redCall.
const redDelay = 25 * time.Millisecond

// redCall is a Chromium that publishes and plays RED.
type redCall struct {
	lab    *harness.LossyLab
	viewer *gatewaytest.Page
}

func startREDCall(t *testing.T) redCall {
	t.Helper()
	l := harness.NewLossyLab(t)
	l.Link.Set(gatewaytest.Impairment{Delay: redDelay})
	publisher := l.Browser.Open(l.Node.URL+"/publish/demo?auto=1&codec=vp8&width=320&height=180&fps=15&bitrate=200", gatewaytest.PageOptions{})
	sent := publisher.Wait("audio sent", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.Out("audio").PacketsSent > 10 })
	viewer := l.Browser.Open(l.Node.URL+"/play/demo", gatewaytest.PageOptions{})
	received := viewer.Wait("audio decoded", harness.JoinLimit, func(r gatewaytest.Report) bool {
		in := r.In("audio")
		return in.PacketsReceived > 25 && in.TotalSamplesReceived-in.ConcealedSamples > 24000
	})
	awaitRED(t, publisher, l.ToSrv, sent.Out("audio").SSRC)
	awaitRED(t, viewer, l.ToCli, received.In("audio").SSRC)
	return redCall{l, viewer}
}

// listen has the link lose a percentage of the packets both to and from the gateway. It returns
// the viewer's audio statistics before and after it has received a number of packets.
func (c redCall) listen(loss float64, packets int) (before, after gatewaytest.RTPStats) {
	c.lab.Link.Set(gatewaytest.Impairment{Delay: redDelay, Loss: loss / 100})
	before = c.viewer.Report().In("audio")
	return before, c.viewer.Wait("more audio", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return r.In("audio").PacketsReceived >= before.PacketsReceived+packets
	}).In("audio")
}

// TestE2ERedundantAudio checks that Chromium sends and receives RED, and keeps decoding it under loss.
func TestE2ERedundantAudio(t *testing.T) {
	call := startREDCall(t)
	before, _ := call.listen(10, 100)
	call.viewer.Wait("two seconds of audio that is not concealed", harness.JoinLimit, func(r gatewaytest.Report) bool {
		in := r.In("audio")
		return (in.TotalSamplesReceived-in.ConcealedSamples)-(before.TotalSamplesReceived-before.ConcealedSamples) > 2*48000
	})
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
