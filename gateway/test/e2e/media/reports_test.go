//go:build e2e && long && linux

package media_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// TestE2ESenderReports checks that a browser assigns each sender report to its stream
// when both arrive in one datagram (RFC 8108 section 5.3).
func TestE2ESenderReports(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := harness.PublishFromPage(t, b, node.URL+"/publish/reports"+slowCamera)
	page := b.Open(node.URL+"/play/reports", gatewaytest.PageOptions{})
	page.WaitFrames(1, harness.JoinLimit)
	type report struct {
		Kind                     string
		ReportsSent, PacketsSent int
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
	before := reports()
	for _, kind := range []string{"audio", "video"} {
		page.Wait("three more reports of "+kind+" with a growing packet count of their own", harness.JoinLimit, func(gatewaytest.Report) bool {
			now := reports()
			return now[kind].ReportsSent >= before[kind].ReportsSent+3 && now[kind].PacketsSent > before[kind].PacketsSent &&
				now["audio"].PacketsSent != now["video"].PacketsSent
		})
	}
	harness.CheckNoPageErrors(t, page, publisher)
}
