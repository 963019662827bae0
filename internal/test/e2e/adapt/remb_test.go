//go:build e2e && long && linux

package adapt_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// TestE2EREMB publishes from Chromium without transport-cc. Its link has a queue too long to
// overflow, so the browser sees no loss and only REMB can slow it down.
func TestE2EREMB(t *testing.T) {
	n := gatewaytest.Start(t)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for name, omit := range map[string]string{"feedback": "transport-cc", "extension": "transport-cc|transport-wide-cc", "neither": "transport-cc|transport-wide-cc|goog-remb"} {
		link := gatewaytest.NewUDPRelay(t, n.MediaAddr(), 1, nil, nil)
		p := b.Open(n.LocalURL()+"/publish/"+name+"?auto=1&audio=0&codec=vp8&width=640&height=360&fps=15", gatewaytest.PageOptions{Via: link, Omit: omit, Light: true})
		r := p.Wait("video", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.Out("video").PacketsSent > 0 })
		if strings.Contains(r.Answer, "transport-cc") || strings.Contains(r.Answer, "abs-send-time") == (name == "neither") {
			t.Errorf("%s: got the answer\n%s", name, r.Answer)
		}
		waitForRate := func(what string, within time.Duration, ok func(kbps float64) bool) {
			from := time.Now()
			r := p.Wait(what, within, func(r gatewaytest.Report) bool {
				return r.Out("video").TargetBitrate > 0 && ok(r.Out("video").TargetBitrate/1000)
			})
			t.Logf("%s: %s to %.0f kbit/s after %.1f s", name, what, r.Out("video").TargetBitrate/1000, time.Since(from).Seconds())
		}
		if name == "neither" { // the browser's own estimate, from receiver reports
			waitForRate("increase", time.Minute, func(kbps float64) bool { return kbps > 500 })
			p.Close()
			continue
		}
		waitForRate("increase", 8*time.Second, func(kbps float64) bool { return kbps > 900 })
		link.Up.Set(gatewaytest.Impairment{Rate: 150_000, Queue: time.Minute})
		waitForRate("decrease", 5*time.Second, func(kbps float64) bool { return kbps < 150 })
		harness.Pause(t, 15*time.Second)
		t.Logf("%s: a queue of %v", name, link.Up.Queued())
		if link.Up.Queued() > time.Second {
			t.Error("want the queue to drain")
		}
		link.Up.Set(gatewaytest.Impairment{})
		waitForRate("recovery", time.Minute, func(kbps float64) bool { return kbps > 300 })
		p.Close()
	}
}
