//go:build e2e

package events_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestPlayerReportRoutes(t *testing.T) {
	t.Parallel()
	const hls, direct, report = "/v1/rooms/demo/hls/stats", "/v1/rooms/demo/direct/stats", `{"player":"0123456789abcdef"}`
	for mode, receipt := range map[string]string{"on": `{"interval_ms":5000}`, "off": `{"interval_ms":0}`} {
		b := fixture.StartRoom(t, fixture.HLSWithoutFFmpeg, func(c *gateway.Config) { c.Analytics = mode })
		token := fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Subscribe, auth.Publish))
		accept := func(path, token string) {
			t.Helper()
			if got := b.Call("", "POST", path, token, report).Body; got != receipt {
				t.Errorf("analytics %s: got %s, want %s", mode, got, receipt)
			}
		}
		b.Call("not-found", "POST", b.Offer("", "/whip/demo", token)+"/stats", "", "{}")
		viewer := b.Offer("", "/whep/demo", token)
		accept(viewer+"/stats", "")
		b.Call("invalid-token", "POST", viewer+"/stats", "wrong", "{}")
		b.Call("field-invalid", "POST", viewer+"/stats", "", `{"device":"toaster"}`)
		b.Call("json-malformed", "POST", viewer+"/stats", "", `{"freezes":"many"}`)
		b.Call("too-large", "POST", viewer+"/stats", "", "{"+strings.Repeat(" ", 1024)+"}")
		b.Call("", "DELETE", viewer, "", "")
		accept(viewer+"/stats", "")

		b.Call("hls-off", "POST", hls, token, report)
		b.Set(`{"hls":true,"direct":"auto"}`)
		b.Call("field-invalid", "POST", hls, token, "{}")
		b.Call("unauthorized", "POST", hls, "", report)
		accept(hls+fixture.HLSKey(b, token, ""), "")
		if mode == "on" {
			b.Call("not-a-participant", "POST", direct, token, report)
		}
	}
}
