//go:build e2e

package api_test

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestRefusedSessionsAreLogged checks that refused offers are logged at the default
// level with a rate limit, except for viewers that wait for a publisher.
func TestRefusedSessionsAreLogged(t *testing.T) {
	t.Parallel()
	log := &testlog.Buffer{}
	n := gatewaytest.Run(t, fixture.LoopbackConfig(t), slog.New(slog.NewTextHandler(log, nil)), func(*gateway.Gateway) {})
	post := func(path, body string) {
		t.Helper()
		resp, err := n.Client.Post(n.URL()+path, "application/sdp", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close() // only the log matters
		if resp.StatusCode < http.StatusBadRequest {
			t.Fatalf("%s: got %s, want a refusal", path, resp.Status)
		}
	}
	post("/whip/garden", "no offer")
	testwait.Eventually(t, "the refusal is logged", func() bool { return log.Count("session refused") == 1 })
	if log.Count("problem=sdp-malformed") != 1 || log.Count("room=garden") != 1 {
		t.Error("the log line lacks the problem or the room")
	}
	post("/whep/empty", fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly))
	for range 100 {
		post("/whip/garden", "no offer")
	}
	if got := log.Count("session refused"); got < 2 || got > 60 {
		t.Errorf("got %d lines for 101 refusals, want a bounded number", got)
	}
	if log.Count("not-live") != 0 {
		t.Error("the log contains a not-live refusal")
	}
}
