//go:build e2e && linux

package media_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// slowCamera is the query of a publish page that needs even less CPU than smallCamera.
const slowCamera = "?auto=1&codec=vp8&width=320&height=180&fps=15"

// openViewers opens n pages, and waits until they play.
func openViewers(b *gatewaytest.Browser, url string, n int) []*gatewaytest.Page {
	pages := make([]*gatewaytest.Page, n)
	for i := range pages {
		pages[i] = b.Open(url, gatewaytest.PageOptions{})
	}
	for _, p := range pages {
		p.WaitFrames(15, harness.JoinLimit)
	}
	return pages
}

// checkPlays fails the test unless the pages decode audio, and 90 % of the publisher's next
// frames. sent returns the publisher's frame count.
func checkPlays(t *testing.T, frames int, sent func() int, pages ...*gatewaytest.Page) {
	t.Helper()
	before := make([]gatewaytest.Report, len(pages))
	for i, p := range pages {
		before[i] = p.Report()
	}
	harness.AwaitMostFrames(t, frames, sent, pages...)
	for i, p := range pages {
		p.Wait("audio", harness.JoinLimit, func(r gatewaytest.Report) bool { return harness.WindowBetween(before[i], r).Energy > 0 })
	}
}

func ufrag(sdp string) string {
	_, rest, _ := strings.Cut(sdp, "a=ice-ufrag:")
	value, _, _ := strings.Cut(rest, "\r\n")
	return value
}
