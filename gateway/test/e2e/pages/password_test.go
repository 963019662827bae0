//go:build e2e && linux

package pages_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// TestE2EPasswordOnPages publishes and plays in a password-protected room by typing the
// password into the pages.
func TestE2EPasswordOnPages(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--adapt", "off"}})
	resp, err := http.Post(node.URL+"/v1/rooms", "application/json", strings.NewReader(`{"name":"team","password":"correct horse","guests":["publish","subscribe"]}`))
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusCreated { // only the status matters
		t.Fatalf("create room: got %d", resp.StatusCode)
	}
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := b.Open(node.URL+"/publish/team?codec=vp8&width=320&height=180&fps=15", gatewaytest.PageOptions{})
	publisher.WaitFor(`document.getElementById('placeholder').hidden`, harness.JoinLimit)
	typeInto(publisher, "correct horse")
	publisher.Eval(`document.getElementById('start').click()`, nil)
	publisher.Wait("frames sent", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return r.State == "connected" && r.Out("video").FramesEncoded > 5
	})

	viewer := b.Open(node.URL+"/play/team", gatewaytest.PageOptions{})
	viewer.WaitFor(`!document.getElementById('token-form').hidden`, harness.JoinLimit)
	for _, word := range []string{"wrong horse", "correct horse"} {
		typeInto(viewer, word)
		viewer.Eval(`document.getElementById('token-form').requestSubmit()`, nil)
		if word == "wrong horse" {
			viewer.WaitFor(`performance.getEntriesByType('resource').filter((e) => e.name.includes('/whep/')).length === 2 && !document.getElementById('token-form').hidden`, harness.JoinLimit)
		}
	}
	viewer.WaitFrames(5, harness.JoinLimit)
}

func typeInto(p *gatewaytest.Page, word string) {
	p.Eval(`(() => { const f = document.getElementById('token'); f.value = '`+word+`'; f.dispatchEvent(new Event('input', {bubbles: true})); })()`, nil)
}
