//go:build e2e

package access_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestRevocationCountsEndedSessions(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.WithKeys(t), fixture.WithRelayAlways)
		carl := fixture.Mint(t, fixture.ClaimsWith("carl", "*", auth.Publish))
		for _, n := range nodes {
			fixture.Room{T: t, Node: n}.Offer("", "/whip/on-"+n.Name(), carl)
		}
		for _, step := range []struct {
			identity string
			want     int
		}{{"Carl Moe", 0}, {"carl", 2}} {
			resp := nodes[1].DoJSON(t, "POST", "/v1/revocations", "all-admin-key", `{"identity":"`+step.identity+`"}`)
			got := fixture.Decode[struct{ Sessions *int }](t, resp).Sessions
			if got == nil || *got != step.want {
				t.Errorf("%s: got %s, want %d sessions", step.identity, resp.Body, step.want)
			}
		}
	})
}

func TestPreviewsAreNotAudience(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes, tap := fixture.StartTappedNodes(t, 1, fixture.WithKeys(t), func(c *gateway.Config) { c.Open = false })
		n := nodes[0]
		b := fixture.Room{T: t, Node: n}
		n.CreateRoom(t, "all-admin-key", `{"name":"demo","public":true,"max_viewers":2}`)
		opus := fixture.CodecNamed(t, "opus")
		gatewaytest.PublishBy(t, n.LocalURL(), "demo", 10, gatewaytest.Way{Token: "publish-key"}, opus)
		testwait.Eventually(t, "the room is live", func() bool { return n.IsLive("demo") })
		admin := fixture.Mint(t, fixture.ClaimsWith("admin", "demo", auth.Admin, auth.Subscribe))
		view := func(path, token string) {
			fixture.NextFrame(t, gatewaytest.ViewBy(t, n.LocalURL(), path, gatewaytest.Way{Token: token}, opus))
		}
		view("demo?preview=true", admin)
		view("demo?preview=true", "watch-key-1") // only an administrator can hide
		view("demo", admin)
		b.WantText(b.Call("", "GET", "/v1/rooms/demo", "all-admin-key", ""), `"viewers":2`, `"audience":2`)
		sessions := b.Call("", "GET", "/v1/rooms/demo/sessions", "all-admin-key", "").Body
		if got := strings.Count(sessions, `"preview":true`); got != 1 {
			t.Errorf("got %d previews in %s, want 1", got, sessions)
		}
		time.Sleep(time.Minute)
		if got := len(tap.Of(schema.SessionStarted)); got != 3 {
			t.Errorf("analytics: got %d sessions, want the publisher and two viewers", got)
		}
	})
}
