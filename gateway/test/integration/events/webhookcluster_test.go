//go:build e2e

package events_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestWebhookStatusCoversAllNodes(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		h := fixture.NewWebhookReceiver(t)
		h.Set(http.StatusServiceUnavailable, fixture.WebhookSecret)
		nodes := fixture.StartNodes(t, 3, fixture.WithWebhook(t, h))
		nodes[1].TellWebhooks(fixture.RoomEvent(1, events.SessionJoined))
		nodes[2].TellWebhooks(fixture.RoomEvent(2, events.SessionLeft))
		testwait.Eventually(t, "n1 reports the backlog of the others", func() bool {
			w := webhookStatus(t, nodes[0])
			return w.Backlog == 2 && w.State == "away" && w.Failed["busy"] >= 2 && w.Oldest != nil && w.LastError != nil
		})
		var page struct {
			Items []struct {
				Nodes map[string]fixture.WebhookItem
			}
			Unreachable []string
		}
		nodes[0].Get(t, "/v1/webhooks", &page)
		if got := page.Items[0].Nodes; got["n1"].State != "well" || got["n2"].Backlog != 1 || page.Unreachable != nil {
			t.Errorf("got %+v, want n1 well and one event on n2", page)
		}
		if err := nodes[2].Stop(); err != nil {
			t.Fatal(err)
		}
		nodes[0].Get(t, "/v1/webhooks", &page)
		if !slices.Equal(page.Unreachable, []string{"n3"}) {
			t.Errorf("got unreachable %v, want n3", page.Unreachable)
		}
	})
}

func TestStoppingNodeHandsOverWebhooks(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		h := fixture.NewWebhookReceiver(t)
		h.Set(http.StatusServiceUnavailable, fixture.WebhookSecret)
		nodes := fixture.StartNodes(t, 3, fixture.WithWebhook(t, h), func(c *gateway.Config) {
			if c.Node == "n1" { // n1 is tried first and refuses
				c.WebhookURL = nil
			}
		})
		nodes[2].TellWebhooks(fixture.RoomEvent(1, events.SessionJoined))
		if err := nodes[2].Stop(); err != nil {
			t.Fatal(err)
		}
		if got := webhookStatus(t, nodes[1]).Backlog; got != 1 {
			t.Fatalf("got a backlog of %d on n2, want 1", got)
		}
		h.Set(http.StatusNoContent, fixture.WebhookSecret)
		testwait.Eventually(t, "the event arrives", func() bool { return h.AcceptedID(events.SessionJoined) != "" })
	})
}

func TestDeadLettersOfAnotherNode(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		h, data := fixture.NewWebhookReceiver(t), t.TempDir()
		h.Set(http.StatusServiceUnavailable, fixture.WebhookSecret)
		useData := func(c *gateway.Config) {
			if c.Node != "n2" {
				c.Node, c.Data, c.WebhookMaxAge = "n1", data, time.Nanosecond // events expire at the next start
			}
		}
		first := fixture.StartNodes(t, 1, fixture.WithWebhook(t, h), useData)[0]
		first.TellWebhooks(fixture.RoomEvent(1, events.SessionJoined))
		if err := first.Stop(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		other := fixture.StartNodes(t, 2, fixture.WithWebhook(t, h), useData)[1]
		letters, _ := fixture.ListPage[struct{ ID string }](t, other, "GET", "/v1/webhooks/dead?node=n1")
		if len(letters) != 1 {
			t.Fatalf("got %d dead letters, want 1", len(letters))
		}
		h.Set(http.StatusNoContent, fixture.WebhookSecret)
		for path, want := range map[string]int{
			"/v1/webhooks/dead/" + letters[0].ID + "/replay?node=n1": http.StatusAccepted,
			"/v1/webhooks/replay?node=n9":                            http.StatusNotFound,
		} {
			if got := other.Do(t, "POST", path, nil, ""); got.StatusCode != want {
				t.Errorf("%s: got %d %s, want %d", path, got.StatusCode, got.Body, want)
			}
		}
		testwait.Eventually(t, "the event arrives", func() bool { return h.AcceptedID(events.SessionJoined) != "" })
	})
}
