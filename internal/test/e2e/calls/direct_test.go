//go:build e2e && long && linux

package calls_test

import (
	"testing"

	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

func TestE2EDirectCall(t *testing.T) {
	c, _, guests := startLightCall(t, silentCamera)
	checkAllVideo(t, guests)
	guests[0].WaitFor(`!document.querySelector('#direct').hidden`, harness.JoinLimit)

	c.Request("PATCH", "/v1/rooms/duo", `{"direct":"off"}`, nil)
	c.AwaitGateway("off", guests...)
	checkAllVideo(t, guests)
	for _, g := range guests {
		harness.CheckNoPageErrors(t, g.Page)
	}
}
