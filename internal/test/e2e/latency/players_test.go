//go:build e2e && long && linux

package latency_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// The extension and the jitter buffer target each work without the other.
func TestE2EPlayers(t *testing.T) {
	node := startShow(t, "smooth")
	site := httptest.NewServer(http.FileServer(http.Dir("../harness/testdata")))
	t.Cleanup(site.Close)
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})

	page := harness.Page{Page: browser.Open(node.URL+"/play/show?stats=1", gatewaytest.PageOptions{Omit: "playout-delay"})}
	page.Until(`/Latency settingsmoothReceipt to display[56]\d\d\sms/.test(q('#stats-rows').textContent)`)
	page.SaveScreenshot("latency-statistics")
	page.Close()

	page = harness.Page{Page: browser.Open(site.URL+"/minimal-whep.html?whep="+node.URL+"/whep/show", gatewaytest.PageOptions{})}
	wantBuffer(t, page.Page, true)

	page.Visit(site.URL) // the element on another origin
	page.Run(fmt.Sprintf(`(await import('%s/client/v1/player.js'), document.body.innerHTML = '<sluice-player room="show">')`, node.URL), nil)
	const targets, delay = `JSON.stringify(__probe.connections.at(-1)?.getReceivers().map((r) => r.jitterBufferTarget))`, `q('sluice-player').player.displayDelayMs`
	page.Until(targets + ` === '[600,600]' && ` + delay + ` > 500`)
	for latency, want := range map[string]string{"lowest": "[0,0]", "auto": "[null,null]"} {
		page.Run(fmt.Sprintf(`q('sluice-player').setAttribute('latency', %q)`, latency), nil)
		page.Until(fmt.Sprintf(`%s === %q && (%s ?? Infinity) < 200`, targets, want, delay))
	}
	harness.CheckNoPageErrors(t, page.Page)
}

func TestE2ELatencyInFirefox(t *testing.T) {
	d := harness.StartDesktop(t, harness.FirefoxFlags...)
	d.PublishLongGOP(t, "show")
	for _, latency := range []string{"smooth", "lowest"} {
		page := d.Firefox.Open(d.Node.URL+"/embed/show?latency="+latency, gatewaytest.PageOptions{})
		wantBuffer(t, page, latency == "smooth")
		harness.CheckNoPageErrors(t, page)
		page.Close()
	}
}

// wantBuffer checks that a page plays, and whether its video waits in a long jitter buffer.
func wantBuffer(t *testing.T, page *gatewaytest.Page, long bool) {
	t.Helper()
	awaitVideo(page)
	harness.Pause(t, 4*time.Second)
	before := page.Report()
	after := page.Wait("more frames", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.Presented > before.Presented+fps })
	a, b := before.In("video"), after.In("video")
	got := 1000 * (b.JitterBufferDelay - a.JitterBufferDelay) / (b.JitterBufferEmittedCount - a.JitterBufferEmittedCount)
	t.Logf("%s: a buffer of %.0f ms", page.URL, got)
	if long && got < 400 || !long && got > 10 {
		t.Errorf("%s: got a buffer of %.0f ms, want long=%t", page.URL, got, long)
	}
}
