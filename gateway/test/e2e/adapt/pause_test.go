//go:build e2e && linux

package adapt_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// wideLink carries the best layer.
var wideLink = gatewaytest.Narrow(5000)

type adaptLab struct {
	t        *testing.T
	encoders []*gatewaytest.Encoder
	link     *gatewaytest.UDPRelay
	page     harness.LayerPage
}

// openAdaptLab publishes three layers, and opens a player behind a wide link.
func openAdaptLab(t *testing.T) *adaptLab {
	t.Helper()
	n := fixture.StartTracingNode(t)
	l := &adaptLab{t: t, link: gatewaytest.NewUDPRelay(t, n.MediaAddr(), 1, nil, nil)}
	for i, kbps := range []int{150, 500, 2500} {
		l.encoders = append(l.encoders, gatewaytest.NewEncoder(fmt.Sprint(harness.LowLayer<<i), harness.SteadyVideo(t, harness.LowLayer<<i, kbps)))
	}
	gatewaytest.PublishClips(t, n.LocalURL()+"/whip/demo", gatewaytest.Way{}, gatewaytest.Senders(l.encoders, recordingtest.Tone(t))...)
	l.link.Downlink(wideLink)
	page := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(n.LocalURL()+"/play/demo?fit=0", gatewaytest.PageOptions{Via: l.link})
	l.page = harness.LayerPage{Page: page, T: t, Machine: realtime.Watch(t)}
	return l
}

// narrowToAudio narrows the link until no layer fits. The video must pause, and the audio continue.
func (l *adaptLab) narrowToAudio() {
	l.t.Helper()
	l.link.Downlink(gatewaytest.Narrow(100))
	l.page.WaitFor(`document.body.dataset.phase === 'paused'`, harness.JoinLimit)
	paused := l.page.Report()
	l.page.Wait("audio", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return r.In("audio").PacketsReceived > paused.In("audio").PacketsReceived+100
	})
}

func TestE2ENarrowLinkKeepsTheAudio(t *testing.T) {
	l := openAdaptLab(t)
	l.page.WaitFrames(10, harness.JoinLimit)
	l.narrowToAudio()
	harness.CheckNoPageErrors(t, l.page.Page)
}
