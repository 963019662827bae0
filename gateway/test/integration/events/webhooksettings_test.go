//go:build e2e

package events_test

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestEndpointSecretIsReloaded(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		shared, own := fixture.NewWebhookReceiver(t), fixture.NewWebhookReceiver(t)
		cfg, file := fixture.LoopbackConfig(t), filepath.Join(t.TempDir(), "own")
		fixture.WithWebhook(t, shared)(&cfg)
		fixture.WriteFile(t, file, fixture.NewWebhookSecret+"\n")
		own.Set(http.StatusNoContent, fixture.NewWebhookSecret)
		cfg.WebhookURL, cfg.WebhookEndpointSecrets = append(cfg.WebhookURL, own.URL+"/in?key=hidden"), []string{own.URL + "/in=" + file}
		running, log, _, _ := fixture.StartReloadable(t, cfg)
		ping := func() {
			t.Helper()
			pongs, _ := fixture.ListPage[struct{ OK bool }](t, fixture.AsNode(running), "POST", "/v1/webhooks/test")
			if len(pongs) != 2 || !pongs[0].OK || !pongs[1].OK {
				t.Errorf("got %+v, want each receiver to verify with its own secret", pongs)
			}
		}
		ping()
		fixture.WriteFile(t, file, "# rotated\n"+fixture.OtherSecret+"\n")
		own.Set(http.StatusNoContent, fixture.OtherSecret)
		testwait.Eventually(t, "a reload", func() bool { return log.Count("configuration reloaded") > 0 })
		fixture.AsNode(running).TellWebhooks(fixture.RoomEvent(1, events.SessionJoined))
		testwait.Eventually(t, "both receivers verify an event", func() bool {
			return shared.AcceptedID(events.SessionJoined) != "" && own.AcceptedID(events.SessionJoined) != ""
		})
	})
}

func TestWebhookTriesAreConfigurable(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		h := fixture.NewWebhookReceiver(t)
		h.Set(http.StatusInternalServerError, fixture.WebhookSecret)
		n := fixture.Start(t, func(c *gateway.Config) {
			fixture.WithWebhook(t, h)(c)
			c.WebhookTries = 1
		})
		n.TellWebhooks(fixture.RoomEvent(1, events.SessionJoined))
		testwait.Eventually(t, "a dead letter", func() bool { return webhookStatus(t, n).Dead == 1 })
		if got := webhookStatus(t, n).Failed["5xx"]; got != 1 {
			t.Errorf("got %d tries, want 1", got)
		}
	})
}

func TestWebhookSettingsAreChecked(t *testing.T) {
	t.Parallel()
	const a, b = "http://localhost/a?key=hidden", "http://localhost/ab"
	secrets := func(entries ...string) func(*gateway.Config) {
		return func(c *gateway.Config) { c.WebhookSecretFile, c.WebhookEndpointSecrets = "", entries }
	}
	for _, tc := range []struct {
		change func(*gateway.Config)
		want   string
	}{
		{secrets(a+"=one", b+"=two"), ""},
		{secrets("http://localhost/a=one"), "for endpoint 2"},
		{secrets(a+"=one", "http://localhost/a=two"), "several entries name endpoint 1"},
		{secrets(a+"=one", "http://localhost/c=two"), "entry 2 is not URL=FILE"},
		{secrets(a), "entry 1 is not URL=FILE"},
		{secrets("one"), "entry 1 is not URL=FILE"},
		{secrets(b + "="), "entry 1 is not URL=FILE"},
		{func(c *gateway.Config) { c.WebhookTimeout, c.WebhookTries, c.WebhookMaxWait = 0, 0, 0 }, ""},
		{func(c *gateway.Config) { c.WebhookTimeout = time.Hour }, "webhook-timeout"},
		{func(c *gateway.Config) { c.WebhookTries = -1 }, "webhook-tries"},
		{func(c *gateway.Config) { c.WebhookMaxWait = time.Millisecond }, "webhook-max-wait"},
	} {
		cfg := fixture.LoopbackConfig(t)
		cfg.WebhookURL, cfg.WebhookSecretFile = []string{a, b}, "shared"
		tc.change(&cfg)
		err := cfg.Check()
		if (err == nil) != (tc.want == "") || err != nil && (!strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), "hidden")) {
			t.Errorf("got %v, want %q", err, tc.want)
		}
	}
}
