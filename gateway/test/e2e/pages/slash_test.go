//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestE2EPagesWithTrailingSlash(t *testing.T) {
	n := gatewaytest.Start(t)
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	browser.Open(n.URL()+"/publish/demo/?auto=1", gatewaytest.PageOptions{})
	fixture.WaitLive(t, n.URL(), "demo")
	for _, page := range []string{"/play/demo", "/embed/demo"} {
		p := browser.Open(n.URL()+page+"/", gatewaytest.PageOptions{})
		p.WaitFrames(5, harness.UIHangGuard)
		p.Close()
	}
	for _, page := range []string{"/admin", "/play", "/meet/demo", "/recordings/demo"} {
		p := harness.Page{Page: browser.Open(n.URL()+page+"/?a=b", gatewaytest.PageOptions{})}
		p.WaitText("body", "demo")
		p.Until(fmt.Sprintf(`location.href === %q && q(".brand").href === %q && q(".brand img").naturalWidth > 0`, n.URL()+page+"?a=b", n.URL()+"/"))
		p.Close()
	}
}
