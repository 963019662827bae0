//go:build e2e && long && linux

package media_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// TestE2ESenderReports checks that a browser assigns each sender report to its stream
// when both arrive in one datagram (RFC 8108 section 5.3).
func TestE2ESenderReports(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := harness.PublishFromPage(t, b, node.URL+"/publish/reports?auto=1&codec=vp8&width=640&height=360&fps=30")
	page := b.Open(node.URL+"/play/reports", gatewaytest.PageOptions{})
	page.WaitFrames(30, harness.JoinLimit)
	type report struct {
		Kind                     string
		ReportsSent, PacketsSent float64
	}
	reports := func() map[string]report {
		var all []report
		page.Eval("window.sluice.raw().then((all) => all.filter((s) => s.type === 'remote-outbound-rtp'))", &all)
		found := map[string]report{}
		for _, r := range all {
			found[r.Kind] = r
		}
		return found
	}
	before, from := reports(), time.Now()
	harness.Pause(t, 5*time.Second)
	after, elapsed := reports(), time.Since(from).Seconds()
	for _, kind := range []string{"audio", "video"} {
		more := after[kind].ReportsSent - before[kind].ReportsSent
		t.Logf("%s: %.0f reports in %.1f s, of %.0f packets", kind, more, elapsed, after[kind].PacketsSent)
		if more < 0.6*elapsed || more > 1.5*elapsed {
			t.Errorf("%s: got %.0f reports in %.1f s, want one a second", kind, more, elapsed)
		}
		if after[kind].PacketsSent <= before[kind].PacketsSent {
			t.Errorf("%s: got reports of %.0f and then %.0f packets, want more", kind, before[kind].PacketsSent, after[kind].PacketsSent)
		}
	}
	if after["audio"].PacketsSent == after["video"].PacketsSent {
		t.Errorf("got %+v, want different reports for the two streams", after)
	}
	harness.CheckNoPageErrors(t, page, publisher)
}
