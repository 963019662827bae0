//go:build e2e

package broadcast_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func listed(t *testing.T, n fixture.Node) []room.Listing {
	t.Helper()
	items, _ := fixture.ListPage[room.Listing](t, n, "GET", "/v1/streams")
	return items
}

func TestAudienceCountsEachViewerOnce(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.HLSStartCluster(t)
		fixture.Room{T: t, Node: nodes[0]}.Call("", "PATCH", "/v1/rooms/demo", "", `{"listed":true}`)
		log := fixture.OpenStream(t, sim.Client(t), nodes[1].URL()+"/v1/rooms/demo/events?transient=true")
		await := func(want int) {
			t.Helper()
			log.WaitContaining(t, "audience.changed", fmt.Sprintf(`{"audience":%d}`, want))
			for _, n := range nodes {
				testwait.Eventually(t, fmt.Sprint("the audience is ", want), func() bool {
					var status, info room.Listing
					n.Get(t, "/v1/rooms/demo", &status)
					n.Get(t, "/v1/rooms/demo/info", &info)
					return status.Audience == want && info == status && slices.Equal(listed(t, n), []room.Listing{info})
				})
			}
		}
		report := func(final bool) {
			for i, n := range slices.Concat(nodes, nodes) { // three players, each through two nodes
				fixture.Room{T: t, Node: n}.Call("", "POST", "/v1/rooms/demo/hls/stats", "", fmt.Sprintf(`{"player":"0123456789abcdef%d","final":%t}`, i/2, final))
			}
		}
		for _, n := range nodes[1:] { // one player without reports, behind a load balancer
			fixture.HLSOpen(t, n)
		}
		await(1)
		report(false)
		await(3)
		viewer := gatewaytest.ViewBy(t, nodes[0].URL(), "demo", gatewaytest.Way{}, fixture.CodecNamed(t, "H264"))
		await(4)
		viewer.Close(t)
		report(true)
		await(0)
	})
}

// The owner, the node with the HLS viewer and the node with the WHEP viewer all differ.
func TestEdgeViewersAreToldOfHLSViewers(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.HLSStartCluster(t, func(c *gateway.Config) { c.Relay = "always" })
		edge := nodes[2]
		fixture.HLSOpen(t, nodes[1])
		_, events := edge.OpenViewerSession(t, "/whep/demo")
		stream := fixture.OpenStream(t, sim.Client(t), edge.URL()+edge.Subscribe(t, events, `["viewercount"]`))
		stream.WaitContaining(t, "viewercount", `{"viewercount":2}`)
	})
}

func TestOnlyPublicRoomsAreDescribedToEveryone(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t)
		b.WantText(b.Set(`{"title":"Q&A \"<b>","poster":"https://example.org/a.jpg","listed":true}`), "listed has no effect")
		b.Call("", "GET", "/v1/rooms/demo/info", "watch-key-1", "")
		for _, step := range []struct {
			change         string
			public, listed bool
		}{
			{`{}`, false, false},
			{`{"public":true}`, true, true},
			{`{"locked":true}`, false, false},
			{`{"locked":false,"waiting_room":true}`, false, false},
			{`{"waiting_room":false,"listed":false}`, true, false},
		} {
			b.Set(step.change)
			time.Sleep(time.Second) // the list is reused for this long
			if got := listed(t, b.Node); len(got) == 1 != step.listed {
				t.Errorf("after %s: got the list %v, want listed=%t", step.change, got, step.listed)
			}
			if got := b.Node.Do(t, "GET", "/v1/rooms/demo/info", nil, "").Body; strings.Contains(got, "a.jpg") != step.public {
				t.Errorf("after %s: got %s, want public=%t", step.change, got, step.public)
			}
			want := map[bool]string{true: "public, max-age=2", false: "private, no-store"}[step.public]
			if got := b.Node.Do(t, "GET", "/v1/rooms/demo/info", fixture.BearerOf("watch-key-1"), "").Header.Get("Cache-Control"); got != want {
				t.Errorf("after %s: got Cache-Control %q, want %q", step.change, got, want)
			}
			for _, path := range []string{"/play/", "/embed/", "/meet/"} {
				page := b.Node.Do(t, "GET", path+"demo", fixture.BearerOf("all-admin-key"), "")
				if step.public {
					b.WantText(page, `"og:title" content="Q&amp;A &#34;&lt;b&gt;">`, `"og:image" content="https://example.org/a.jpg">`)
				} else if page.Body != b.Node.Do(t, "GET", path+"none", nil, "").Body {
					t.Errorf("after %s: %sdemo differs from the page of an unknown room", step.change, path)
				}
			}
		}
	})
}

func TestTitleAndPosterAreChecked(t *testing.T) {
	t.Parallel()
	b := fixture.StartRoom(t)
	for field, values := range map[string][]string{
		"title":  {strings.Repeat("a", 129), "two\nlines", "a\u202eb"},
		"poster": {"a.jpg", "javascript:void(0)", "https://", "https://ann:pw@example.org/", "https://example.org/" + strings.Repeat("a", 1024)},
	} {
		for _, value := range values {
			b.WantText(b.Call("field-invalid", "PATCH", "/v1/rooms/demo", "all-admin-key", fmt.Sprintf(`{%q:%q}`, field, value)), field)
		}
	}
	b.Call("insufficient-scope", "PATCH", "/v1/rooms/demo", "moderate-key", `{"locked":true,"listed":true}`)
}
