//go:build e2e

package events_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

// TestSlowWebhook pings an endpoint that takes 12 s and one that takes 17 s.
// The second outlasts the server's write timeout.
func TestSlowWebhook(t *testing.T) {
	t.Parallel()
	sim.Run(t, testSlowWebhook)
}

func testSlowWebhook(t *testing.T) {
	t.Helper()
	slow := sim.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		wait := 12 * time.Second
		if r.URL.Path == "/hung" {
			wait = 17 * time.Second
		}
		<-time.After(wait)
	}))
	t.Cleanup(slow.Close)
	n := fixture.Start(t, func(c *gateway.Config) {
		fixture.WithWebhook(t, fixture.NewWebhookReceiver(t))(c)
		c.WebhookURL = []string{slow.URL + "/slow", slow.URL + "/hung"}
	})
	pongs, _ := fixture.ListPage[struct{ Class string }](t, n, "POST", "/v1/webhooks/test")
	if len(pongs) != 2 || pongs[0].Class != "" || pongs[1].Class != "timeout" {
		t.Errorf("got %+v, want a success and a timeout", pongs)
	}
}
