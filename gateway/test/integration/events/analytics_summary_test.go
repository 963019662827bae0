//go:build e2e

package events_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestSummaryCoversTheTokensRooms(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithKeys(t))
		for _, room := range []string{"demo", "other", "007"} {
			n.TellAnalytics(schema.Event{Time: time.Now(), Type: schema.SessionStarted, Role: schema.Viewer, Room: room})
		}
		n.TellAnalytics(schema.Event{Time: time.Now(), Type: schema.SessionSummary, Role: schema.Viewer, Room: "other", Dropped: true, Cause: "node-lost"})
		testwait.Eventually(t, "the events are counted", func() bool { return n.Summarize(t, "all-admin-key", "").Totals.Drops == 1 })
		if s := n.Summarize(t, "all-admin-key", "?limit=2"); s.Totals.ViewerSessions != 3 || len(s.Items) != 2 || !s.Truncated || s.Advice["node-lost"].Title == "" {
			t.Errorf("got %+v, want 3 viewers, 2 of the items, and advice", s)
		}
		for _, query := range []string{"", "?by=node", "?by=minute", "?room=demo"} {
			if s := n.Summarize(t, "admin-key-1", query); s.Totals.ViewerSessions != 1 || s.Totals.Drops != 0 || len(s.Items) != 1 || len(s.Advice) != 0 {
				t.Errorf("%s: got %+v, want only the viewer of demo", query, s)
			}
		}
		if resp := n.Do(t, "GET", fixture.SummaryPath+"?room=other", fixture.BearerOf("admin-key-1"), ""); resp.StatusCode != http.StatusForbidden {
			t.Errorf("got %d %s for another room, want 403", resp.StatusCode, resp.Body)
		}

		tenant, operator := fixture.Mint(t, fixture.ClaimsWith("eve", "o*", auth.Admin)), fixture.Mint(t, fixture.ClaimsWith("eve", "*", auth.Admin))
		if s := n.Summarize(t, tenant, ""); s.Totals.ViewerSessions != 1 || s.Totals.Drops != 1 {
			t.Errorf("got %+v, want the room other", s)
		}
		n.Revoke(t, "all-admin-key", `{"identity":"eve","room":"other","before":"`+time.Now().Add(time.Minute).Format(time.RFC3339)+`"}`)
		if s := n.Summarize(t, tenant, ""); s.Totals.ViewerSessions != 0 || s.Totals.Drops != 0 {
			t.Errorf("got %+v, want nothing of the room in which the token is revoked", s)
		}
		if s := n.Summarize(t, operator, ""); s.Totals.ViewerSessions != 3 {
			t.Errorf("got %+v, want all rooms for admin on *, which a room's revocation leaves", s)
		}

		resp := n.Do(t, "GET", fixture.SummaryPath+"?format=csv&limit=1", fixture.BearerOf("all-admin-key"), "")
		if !strings.Contains(resp.Body, "\r\n'007,0,1,") || resp.Header.Get("Sluice-Truncated") != "true" || !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/csv") {
			t.Errorf("got %v %q, want a truncated file with the room 007", resp.Header, resp.Body)
		}
	})
}

func TestSummaryWithAnalyticsOff(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, func(c *gateway.Config) {
			if c.Node == "n2" {
				c.Analytics = "off"
			}
		})
		if resp := nodes[1].Do(t, "GET", fixture.SummaryPath, nil, ""); !strings.Contains(resp.Body, "/problems/analytics-off") {
			t.Errorf("got %d %s, want analytics-off", resp.StatusCode, resp.Body)
		}
		testwait.Eventually(t, "n1 names n2", func() bool {
			return nodes[0].Do(t, "GET", fixture.SummaryPath+"?format=csv", nil, "").Header.Get("Sluice-Unreachable") == "n2"
		})
	})
}
