//go:build e2e && linux

package latency_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// player is a page that plays with a latency setting.
type player struct {
	harness.Page
	name, latency string
	displayDelay  string // an expression for the player's own statistic in milliseconds, or ""
}

const bufferTargets = `JSON.stringify(__probe.connections.at(-1)?.getReceivers().map((r) => r.jitterBufferTarget))`

// awaitLongBuffer waits until the video's frames spend 400 ms in the jitter buffer. A slow machine
// can only postpone that.
func awaitLongBuffer(p player) {
	const sums = `[...(await __probe.connections.at(-1).getStats()).values()].find((s) => s.type === 'inbound-rtp' && s.kind === 'video')`
	p.Until(`((a, b) => b.jitterBufferEmittedCount > a.jitterBufferEmittedCount &&
		b.jitterBufferDelay - a.jitterBufferDelay >= 0.4 * (b.jitterBufferEmittedCount - a.jitterBufferEmittedCount)
	)(` + sums + `, (await new Promise((done) => setTimeout(done, 500)), ` + sums + `))`)
}

func TestE2ESmoothRoomLengthensTheBuffer(t *testing.T) {
	node := startShow(t, "smooth")
	page := harness.Page{Page: gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}).Open(node.URL+"/embed/show", gatewaytest.PageOptions{})}
	awaitVideo(page.Page)
	page.Until(bufferTargets + ` === '[600,600]'`)
	awaitLongBuffer(player{Page: page})
	harness.CheckNoPageErrors(t, page.Page)
}
