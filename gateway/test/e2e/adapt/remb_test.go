//go:build e2e && long && linux

package adapt_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// omissions lists the attributes that a publisher leaves out of its offer.
var omissions = map[string]string{
	"feedback":  "transport-cc",
	"extension": "transport-cc|transport-wide-cc",
	"neither":   "transport-cc|transport-wide-cc|goog-remb",
}

// rembLab is a node, and a Chromium that publishes without transport-cc.
type rembLab struct {
	t       *testing.T
	node    *gatewaytest.Node
	browser *gatewaytest.Browser
}

func newREMBLab(t *testing.T) rembLab {
	t.Helper()
	return rembLab{t, gatewaytest.Start(t), gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})}
}

// publish opens a publisher with one of the omissions, and checks the answer.
func (l rembLab) publish(name string) (*gatewaytest.Page, *gatewaytest.UDPRelay) {
	l.t.Helper()
	link := gatewaytest.NewUDPRelay(l.t, l.node.MediaAddr(), 1, nil, nil)
	p := l.browser.Open(l.node.LocalURL()+"/publish/"+name+"?auto=1&audio=0&codec=vp8&width=640&height=360&fps=15", gatewaytest.PageOptions{Via: link, Omit: omissions[name], Light: true})
	r := p.Wait("video", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.Out("video").PacketsSent > 0 })
	if strings.Contains(r.Answer, "transport-cc") || strings.Contains(r.Answer, "abs-send-time") == (name == "neither") {
		l.t.Errorf("%s: got the answer\n%s", name, r.Answer)
	}
	return p, link
}

// awaitRate returns the time until a publisher's target rate satisfies ok.
func (l rembLab) awaitRate(p *gatewaytest.Page, what string, ok func(kbps float64) bool) time.Duration {
	l.t.Helper()
	from := time.Now()
	r := p.Wait(what, adaptationGuard, func(r gatewaytest.Report) bool {
		return r.Out("video").TargetBitrate > 0 && ok(r.Out("video").TargetBitrate/1000)
	})
	l.t.Logf("%s to %.0f kbit/s after %.1f s", what, r.Out("video").TargetBitrate/1000, time.Since(from).Seconds())
	return time.Since(from)
}

// rembTimes holds how long each step of followLink took.
type rembTimes struct{ increase, decrease, drain, recovery time.Duration }

// followLink narrows a publisher's link and widens it again. The link has a queue too long to
// overflow, so the browser sees no loss and only REMB can slow it down.
func (l rembLab) followLink(name string) (took rembTimes) {
	l.t.Helper()
	p, link := l.publish(name)
	defer p.Close()
	took.increase = l.awaitRate(p, "increase", func(kbps float64) bool { return kbps > 900 })
	link.Up.Set(gatewaytest.Impairment{Rate: 150_000, Queue: time.Minute})
	took.decrease = l.awaitRate(p, "decrease", func(kbps float64) bool { return kbps < 150 })
	settled := link.Up.Counts().Out + 75 // packets; a queue that is still growing shows by then
	took.drain = l.awaitRate(p, "queue below a second", func(float64) bool {
		return link.Up.Counts().Out >= settled && link.Up.Queued() <= time.Second
	})
	link.Up.Set(gatewaytest.Impairment{})
	took.recovery = l.awaitRate(p, "recovery", func(kbps float64) bool { return kbps > 300 })
	return took
}

// TestE2EREMB checks that Chromium follows the node's estimate, or else makes its own from receiver reports.
func TestE2EREMB(t *testing.T) {
	l := newREMBLab(t)
	l.followLink("feedback")
	for _, name := range []string{"extension", "neither"} {
		p, _ := l.publish(name)
		l.awaitRate(p, name+": increase", func(kbps float64) bool { return kbps > 500 })
		p.Close()
	}
}
