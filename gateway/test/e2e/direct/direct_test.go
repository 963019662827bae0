//go:build e2e && linux

package direct_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// directCamera is the smallest camera that the page sends with simulcast.
const directCamera = "width=640&height=360&fps=15"

// startLightCall starts a direct call of two in one browser. Ann's page gets the query, and Bob
// has only a tiny camera.
func startLightCall(t *testing.T, anns string) (*harness.DirectCall, *gatewaytest.Browser, []*harness.Guest) {
	t.Helper()
	c := harness.StartDirectCall(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off", "--adapt", "off"}}, `"direct":"auto"`)
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	guests := []*harness.Guest{c.Join(b, "ann", anns), c.Join(b, "bob", harness.SilentCamera)}
	c.AwaitStandby(2)
	return c, b, guests
}

func TestE2EDirectCall(t *testing.T) {
	c, _, guests := startLightCall(t, harness.SilentCamera)
	harness.CheckAllVideo(t, guests)
	guests[0].WaitFor(`!document.querySelector('#direct').hidden`, harness.JoinLimit)
	harness.Page{Page: guests[0].Page}.CheckPhoneWidth(t)
	harness.Screenshot(guests[0], "peer-to-peer")

	c.Request("PATCH", "/v1/rooms/duo", `{"direct":"off"}`, nil)
	c.AwaitGateway("off", guests...)
	harness.CheckAllVideo(t, guests)
	for _, g := range guests {
		harness.CheckNoPageErrors(t, g.Page)
	}
}
