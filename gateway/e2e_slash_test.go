//go:build e2e && long && linux

package gateway_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestE2EPagesWithTrailingSlash(t *testing.T) {
	n := gatewaytest.Start(t)
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	browser.Open(n.URL()+"/publish/demo/?auto=1", gatewaytest.PageOptions{})
	waitLive(t, n.URL(), "demo")
	for _, page := range []string{"/play/demo", "/embed/demo"} {
		p := browser.Open(n.URL()+page+"/", gatewaytest.PageOptions{})
		p.WaitFrames(5, uiHangGuard)
		p.Close()
	}
	for _, page := range []string{"/admin", "/play", "/meet/demo", "/recordings/demo"} {
		p := uiPage{browser.Open(n.URL()+page+"/?a=b", gatewaytest.PageOptions{})}
		p.waitText("body", "demo")
		p.until(fmt.Sprintf(`location.href === %q && q(".brand").href === %q && q(".brand img").naturalWidth > 0`, n.URL()+page+"?a=b", n.URL()+"/"))
		p.Close()
	}
}
