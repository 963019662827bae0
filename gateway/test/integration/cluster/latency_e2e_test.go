//go:build e2e

package cluster_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// An edge applies the room's latency, or that of a proxied or redirected offer.
func TestLatencyOnAnEdge(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const key, viewer = "all-admin-key", "watch-key-1"
		nodes := fixture.StartNodes(t, 2, fixture.WithKeys(t), withURLs, func(c *gateway.Config) { c.Region = "of-" + c.Node })
		fixture.AwaitRegionLoads(t, nodes, key)
		owner, edge, offer := nodes[0], fixture.Room{T: t, Node: nodes[1]}, fixture.OfferOf(t, "video")
		owner.CreateRoom(t, key, `{"name":"demo","wait":true}`)
		fixture.WantServedBy(t, owner, "/whep/demo?region=of-n1", viewer, "n1")
		for _, step := range []struct{ set, shown, query, want string }{
			{`"smooth"`, "smooth", "", "smooth;buffer=600"},
			{`"smooth"`, "smooth", "&latency=auto", ""},
			{`null`, "auto", "&latency=lowest", "lowest;buffer=0"},
			{`"lowest"`, "lowest", "", "lowest;buffer=0"},
			{`"auto"`, "auto", "", ""},
		} {
			edge.WantText(edge.Set(`{"latency":`+step.set+`}`), `"latency":"`+step.shown+`"`)
			path, sdp := "/whep/demo?region=of-n2"+step.query, []string{"Content-Type", "application/sdp"}
			for way, resp := range map[string]fixture.Response{
				"redirected": edge.Node.Do(t, "POST", waitRedirect(t, owner, path, viewer, offer).RequestURI(), sdp, offer),
				"proxied":    owner.Do(t, "POST", path, append(sdp, "Authorization", "Bearer "+viewer, "Sec-Fetch-Site", "same-origin"), offer),
			} {
				if h := resp.Header; resp.StatusCode != http.StatusCreated || !strings.Contains(h.Get("Location"), "/s/n2.") || h.Get("Sluice-Latency") != step.want {
					t.Errorf("%+v, %s: got %d with %v", step, way, resp.StatusCode, h)
				}
			}
		}
		edge.WantText(edge.Call("field-invalid", "PATCH", "/v1/rooms/demo", key, `{"latency":"low"}`), "auto, lowest or smooth")
		edge.Call("insufficient-scope", "PATCH", "/v1/rooms/demo", "moderate-key", `{"locked":true,"latency":"lowest"}`)
	})
}
