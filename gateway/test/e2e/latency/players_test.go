//go:build e2e && long && linux

package latency_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// The extension and the jitter buffer target each work without the other.
func TestE2EPlayers(t *testing.T) {
	playInChromium(t, func(p player) {
		if p.displayDelay != "" {
			p.Until(p.displayDelay + " >= 0")
		}
		if p.latency == "smooth" {
			awaitLongBuffer(p)
		}
	})
}

func TestE2ELatencyInFirefox(t *testing.T) {
	playInFirefox(t, func(p player) {
		p.Until(bufferTargets + fmt.Sprintf(" === %q", map[string]string{"smooth": "[600,600]", "lowest": "[0,0]"}[p.latency]))
		if p.latency == "smooth" {
			awaitLongBuffer(p)
		}
	})
}

// playInChromium calls observe for each kind of player while it plays.
func playInChromium(t *testing.T, observe func(player)) {
	t.Helper()
	node := startShow(t, "smooth")
	site := httptest.NewServer(http.FileServer(http.Dir("../harness/testdata")))
	t.Cleanup(site.Close)
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})

	page := harness.Page{Page: browser.Open(node.URL+"/play/show?stats=1", gatewaytest.PageOptions{Omit: "playout-delay"})}
	awaitVideo(page.Page)
	observe(player{page, "/play without the extension", "smooth", `Number(/Latency settingsmoothReceipt to display(\d+)\sms/.exec(q('#stats-rows').textContent)?.[1])`})
	page.SaveScreenshot("latency-statistics")
	page.Close()

	page = harness.Page{Page: browser.Open(site.URL+"/minimal-whep.html?whep="+node.URL+"/whep/show", gatewaytest.PageOptions{})}
	awaitVideo(page.Page)
	observe(player{page, "another player", "smooth", ""})

	page.Visit(site.URL) // the element on another origin
	page.Run(fmt.Sprintf(`(await import('%s/client/v1/player.js'), document.body.innerHTML = '<sluice-player room="show">')`, node.URL), nil)
	const delay = `(q('sluice-player').player.displayDelayMs ?? NaN)`
	page.Until(bufferTargets + ` === '[600,600]' && ` + delay + ` >= 0`)
	observe(player{page, "the element", "smooth", delay})
	for latency, want := range map[string]string{"lowest": "[0,0]", "auto": "[null,null]"} {
		page.Run(fmt.Sprintf(`q('sluice-player').setAttribute('latency', %q)`, latency), nil)
		page.Until(fmt.Sprintf(`%s === %q`, bufferTargets, want))
		observe(player{page, "the element", latency, delay})
	}
	harness.CheckNoPageErrors(t, page.Page)
}

// playInFirefox calls observe for each setting while it plays.
func playInFirefox(t *testing.T, observe func(player)) {
	t.Helper()
	d := harness.StartDesktop(t, harness.FirefoxFlags...)
	d.PublishLongGOP(t, "show")
	for _, latency := range []string{"smooth", "lowest"} {
		page := d.Firefox.Open(d.Node.URL+"/embed/show?latency="+latency, gatewaytest.PageOptions{})
		page.Wait("moving video", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.Presented > fps })
		observe(player{harness.Page{Page: page}, "Firefox", latency, ""})
		harness.CheckNoPageErrors(t, page)
		page.Close()
	}
}
