//go:build e2e

package events_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func webhookStatus(t *testing.T, n fixture.Node) fixture.WebhookItem {
	t.Helper()
	items, _ := fixture.ListPage[fixture.WebhookItem](t, n, "GET", "/v1/webhooks")
	if len(items) != 1 {
		t.Fatalf("got %d endpoints, want 1", len(items))
	}
	return items[0]
}

func TestWebhookStatus(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		h := fixture.NewWebhookReceiver(t)
		n := fixture.Start(t, fixture.WithWebhook(t, h))
		n.TellWebhooks(fixture.RoomEvent(1, events.SessionJoined))
		testwait.Eventually(t, "the event arrives and is counted", func() bool {
			return h.AcceptedID(events.SessionJoined) != "" && webhookStatus(t, n).Sent == 1 && webhookStatus(t, n).Backlog == 0
		})
		if w := webhookStatus(t, n); w.State != "well" || w.URL != h.URL+"/in" || w.NextTry != nil || w.Oldest != nil || w.LastError != nil {
			t.Errorf("got %+v", w)
		}
		h.Set(http.StatusServiceUnavailable, fixture.WebhookSecret)
		n.TellWebhooks(fixture.RoomEvent(2, events.SessionLeft))
		testwait.Eventually(t, "the endpoint is unavailable", func() bool { return webhookStatus(t, n).State == "away" })
		w := webhookStatus(t, n)
		if w.Backlog != 1 || w.NextTry == nil || w.Oldest == nil || w.LastError == nil || *w.LastError != "the receiver answered 503" || w.Failed["busy"] == 0 {
			t.Errorf("got %+v", w)
		}
		for _, want := range []string{
			`sluice_webhook_sent_total{endpoint="` + w.ID + `"} 1`, `sluice_webhook_backlog{endpoint="` + w.ID + `"} 1`,
			`sluice_webhook_failed_total{class="busy",endpoint="` + w.ID + `"}`, `sluice_webhook_oldest_seconds{`, `sluice_webhook_dead{`, "sluice_webhook_lost_total 0",
		} {
			if text := n.Metrics(t); !strings.Contains(text, want) {
				t.Errorf("the metrics have no %s", want)
			}
		}
		if strings.Contains(n.Metrics(t), "hidden") {
			t.Error("the metrics reveal the endpoint's query")
		}
	})
}

type letterItem struct {
	ID, Webhook, Room, Reason string
	WebhookID                 string `json:"webhook_id"`
	Event                     events.Event
	Error                     *string
	Tries                     int
}

// TestDeadLetters checks that events that expired before startup are listed in pages,
// and that they can be replayed singly or all at once under their original IDs.
func TestDeadLetters(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		h := fixture.NewWebhookReceiver(t)
		h.Set(http.StatusServiceUnavailable, fixture.WebhookSecret)
		option, data := fixture.WithWebhook(t, h), t.TempDir()
		n := fixture.Start(t, option, func(c *gateway.Config) { c.Data = data })
		kinds := []events.Type{events.SessionJoined, events.PublicationStarted, events.PublicationStopped, events.SessionLeft}
		for i, kind := range kinds {
			n.TellWebhooks(fixture.RoomEvent(i+1, kind))
		}
		testwait.Eventually(t, "all events are queued", func() bool { return webhookStatus(t, n).Backlog == len(kinds) })
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		n = fixture.Start(t, option, func(c *gateway.Config) { c.Data, c.WebhookMaxAge = data, time.Nanosecond })
		first, next := fixture.ListPage[letterItem](t, n, "GET", "/v1/webhooks/dead?limit=3")
		if len(first) != 3 || next == nil {
			t.Fatalf("the first page has %d, next %v", len(first), next)
		}
		rest, end := fixture.ListPage[letterItem](t, n, "GET", "/v1/webhooks/dead?cursor="+*next)
		letters := append(first, rest...)
		if len(letters) != len(kinds) || end != nil {
			t.Fatalf("got %d letters, next %v", len(letters), end)
		}
		for i, l := range letters {
			if l.Event.Type != kinds[i] || l.Room != "garden" || l.Reason != "expired" || l.Error != nil || l.Webhook != webhookStatus(t, n).ID {
				t.Errorf("%d: got %+v", i, l)
			}
		}
		if a := n.Do(t, "POST", "/v1/webhooks/dead/"+letters[2].ID+"/replay", nil, ""); a.StatusCode != http.StatusAccepted || a.Body != `{"replayed":1}` {
			t.Errorf("replay: got %d %s", a.StatusCode, a.Body)
		}
		if a := n.Do(t, "POST", "/v1/webhooks/dead/"+letters[2].ID+"/replay", nil, ""); a.StatusCode != http.StatusNotFound {
			t.Errorf("replayed twice: got %d %s", a.StatusCode, a.Body)
		}
		if w := webhookStatus(t, n); w.Dead != 3 || w.Backlog != 1 {
			t.Errorf("got %+v", w)
		}
		if a := n.Do(t, "POST", "/v1/webhooks/replay", nil, ""); a.StatusCode != http.StatusAccepted || a.Body != `{"replayed":3}` {
			t.Errorf("replay all: got %d %s", a.StatusCode, a.Body)
		}
		h.Set(http.StatusNoContent, fixture.WebhookSecret)
		testwait.Eventually(t, "all arrive", func() bool { return webhookStatus(t, n).Backlog == 0 })
		for _, l := range letters {
			if got := h.AcceptedID(l.Event.Type); got != l.WebhookID {
				t.Errorf("%s: the id is %q, was %q", l.Event.Type, got, l.WebhookID)
			}
		}
	})
}

func TestWebhookTest(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		h := fixture.NewWebhookReceiver(t)
		n := fixture.Start(t, fixture.WithWebhook(t, h))
		type pong struct {
			URL          string
			OK           bool
			Class, Error *string
		}
		pongs, _ := fixture.ListPage[pong](t, n, "POST", "/v1/webhooks/test")
		if len(pongs) != 1 || !pongs[0].OK || pongs[0].Error != nil || h.AcceptedID("ping") == "" || pongs[0].URL != h.URL+"/in" {
			t.Errorf("got %+v", pongs)
		}
		h.Set(http.StatusNotFound, fixture.WebhookSecret)
		pongs, _ = fixture.ListPage[pong](t, n, "POST", "/v1/webhooks/test")
		if len(pongs) != 1 || pongs[0].OK || pongs[0].Class == nil || *pongs[0].Class != "4xx" {
			t.Errorf("got %+v", pongs)
		}
		testwait.Eventually(t, "too many tests are refused", func() bool {
			a := n.Do(t, "POST", "/v1/webhooks/test", nil, "")
			return a.StatusCode == http.StatusTooManyRequests && a.Header.Get("Retry-After") != ""
		})
	})
}

func TestWebhookRoutesWithoutEndpoints(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		n.TellWebhooks(fixture.RoomEvent(1, events.SessionJoined)) // is discarded
		for _, path := range []string{"GET /v1/webhooks", "GET /v1/webhooks/dead", "POST /v1/webhooks/test"} {
			method, path, _ := strings.Cut(path, " ")
			if items, next := fixture.ListPage[any](t, n, method, path); len(items) != 0 || next != nil {
				t.Errorf("%s: got %v, %v", path, items, next)
			}
		}
		if a := n.Do(t, "POST", "/v1/webhooks/replay", nil, ""); a.StatusCode != http.StatusAccepted || a.Body != `{"replayed":0}` {
			t.Errorf("replay all: got %d %s", a.StatusCode, a.Body)
		}
		if a := n.Do(t, "POST", "/v1/webhooks/dead/x-1/replay", nil, ""); a.StatusCode != http.StatusNotFound {
			t.Errorf("replay: got %d %s", a.StatusCode, a.Body)
		}
		if a := n.Do(t, "GET", "/v1/webhooks/dead?limit=0", nil, ""); a.StatusCode != http.StatusBadRequest {
			t.Errorf("no limit: got %d %s", a.StatusCode, a.Body)
		}
	})
}

// TestWebhooksNeedAdminOfAll checks that the webhook routes need admin for all rooms,
// because they expose every room's events.
func TestWebhooksNeedAdminOfAll(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		tokens := filepath.Join(t.TempDir(), "tokens")
		fixture.WriteFile(t, tokens, "admin-of-all * admin\nadmin-of-some ga* admin\nnot-an-admin * publish,subscribe,record,moderate\n")
		n := fixture.Start(t, fixture.WithWebhook(t, fixture.NewWebhookReceiver(t)), func(c *gateway.Config) { c.AuthTokenFile = tokens })
		for _, route := range []string{
			"GET /v1/webhooks", "HEAD /v1/webhooks", "GET /v1/webhooks/dead", "HEAD /v1/webhooks/dead",
			"POST /v1/webhooks/dead/x-1/replay", "POST /v1/webhooks/replay", "POST /v1/webhooks/test",
		} {
			method, path, _ := strings.Cut(route, " ")
			for token, want := range map[string]int{"": 401, "wrong-token": 401, "admin-of-some": 403, "not-an-admin": 403, "admin-of-all": 0} {
				headers := []string{}
				if token != "" {
					headers = append(headers, "Authorization", "Bearer "+token)
				}
				got := n.Do(t, method, path, headers, "").StatusCode
				if want != 0 && got != want || want == 0 && (got == 401 || got == 403) {
					t.Errorf("%s with %q: got %d, want %d", route, token, got, want)
				}
			}
		}
	})
}

// TestWebhookSecretsAreReloaded checks that rotating the secret needs no restart.
func TestWebhookSecretsAreReloaded(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		h := fixture.NewWebhookReceiver(t)
		cfg := fixture.LoopbackConfig(t)
		fixture.WithWebhook(t, h)(&cfg)
		n, log, hangup, _ := fixture.StartReloadable(t, cfg)
		h.Set(http.StatusNoContent, fixture.NewWebhookSecret)
		fixture.WriteFile(t, cfg.WebhookSecretFile, fixture.NewWebhookSecret+"\n"+fixture.WebhookSecret+"\n")
		hangup <- syscall.SIGHUP
		testwait.Eventually(t, "the reload", func() bool { return log.Count("configuration reloaded") > 0 })
		fixture.AsNode(n).TellWebhooks(fixture.RoomEvent(1, events.SessionJoined))
		testwait.Eventually(t, "the event is signed with the new secret", func() bool { return h.AcceptedID(events.SessionJoined) != "" })
		fixture.WriteFile(t, cfg.WebhookSecretFile, "whsec_short\n")
		hangup <- syscall.SIGHUP
		testwait.Eventually(t, "the broken file is logged", func() bool { return log.Count("configuration not reloaded") > 0 })
		fixture.AsNode(n).TellWebhooks(fixture.RoomEvent(2, events.SessionLeft))
		testwait.Eventually(t, "the secret stays", func() bool { return h.AcceptedID(events.SessionLeft) != "" })
		for _, secret := range []string{"C2FVsBQ", "MfKQ9r8", "whsec_short", "key=hidden"} {
			if log.Count(secret) > 0 {
				t.Errorf("the log has %s in it", secret)
			}
		}
	})
}

func TestWebhookSettings(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*gateway.Config)
		want   string
	}{
		"no secret":    {func(c *gateway.Config) { c.WebhookURL = []string{"https://example.com"} }, "webhook-secret-file"},
		"no URL":       {func(c *gateway.Config) { c.WebhookURL = []string{"example.com"} }, "webhook-url: "},
		"a user":       {func(c *gateway.Config) { c.WebhookURL = []string{"https://a:hidden@example.com"} }, "webhook-url: https://example.com: a user"},
		"twice":        {func(c *gateway.Config) { c.WebhookURL = []string{"https://example.com", "https://example.com"} }, "twice"},
		"unknown type": {func(c *gateway.Config) { c.WebhookEvents = []string{"session.danced"} }, `"session.danced" is not the type`},
		"the snapshot": {func(c *gateway.Config) { c.WebhookEvents = []string{"snapshot"} }, "snapshot"},
		"negative age": {func(c *gateway.Config) { c.WebhookMaxAge = -1 }, "webhook-max-age"},
		"valid types":  {func(c *gateway.Config) { c.WebhookEvents = []string{"session.joined", "message"} }, ""},
	} {
		cfg := fixture.DefaultConfig(t)
		tc.change(&cfg)
		err := cfg.Check()
		if tc.want == "" && err != nil || tc.want != "" && (err == nil || !strings.Contains(err.Error(), tc.want)) {
			t.Errorf("%s: got %v, want %q", name, err, tc.want)
		}
		if strings.Contains(fmt.Sprint(err), "hidden") {
			t.Errorf("%s: %v reveals a secret", name, err)
		}
	}
}
