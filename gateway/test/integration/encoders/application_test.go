//go:build e2e

package encoders_test

import (
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

func TestApplicationNameIsExplained(t *testing.T) {
	t.Parallel()
	const explanation = "what follows it is a stream key"
	push := func(t *testing.T, room, key string) {
		t.Helper()
		allow, _ := dial.ParseAllow([]string{"127.0.0.1"})
		to := bridge.Remote{URL: &url.URL{Scheme: "rtmp", Host: rtmpAddress("n1"), Path: "/" + room}, Secret: key}
		if w, err := rtmp.Push(t.Context(), dial.New(dial.Config{Allow: allow, Env: sim.ClientEnv(t)}), to, opus, h264); err == nil {
			startEncoder(t, w, opus, h264)
		}
		time.Sleep(time.Second)
	}
	withRTMP := func(c *gateway.Config) { c.RTMP = rtmpAddress("n1") }
	sim.Run(t, func(t *testing.T) {
		var log testlog.Buffer
		n, _ := fixture.StartWithFakeLoad(t, slog.New(slog.NewTextHandler(&log, nil)), withRTMP)
		for room, want := range map[string]bool{"live": true, "demo": false} {
			push(t, room, "cam1")
			if got := n.DoJSON(t, "GET", "/v1/rooms/"+room, "", "").Body; strings.Contains(got, explanation) != want {
				t.Errorf("got %s, want the warning: %t", got, want)
			}
		}
		push(t, "live", "cam2")
		if !log.HasLine("is ignored", explanation) || !log.HasLine("publication-busy", explanation) || strings.Contains(log.String(), "cam") {
			t.Errorf("want both encoders explained, without their keys:\n%s", log.String())
		}
	})
	sim.Run(t, func(t *testing.T) {
		var log testlog.Buffer
		n, _ := fixture.StartWithFakeLoad(t, slog.New(slog.NewTextHandler(&log, nil)), withRTMP, fixture.WithTokens(t))
		push(t, "live", "cam1")
		if !log.HasLine("invalid-token", explanation) {
			t.Errorf("want the refusal explained:\n%s", log.String())
		}
		n.CreateRoom(t, admin, `{"name":"demo"}`)
		push(t, "demo", "wrong")
		if got := n.DoJSON(t, "GET", "/v1/rooms/demo/health", admin, "").Body; !strings.Contains(got, "was refused") || strings.Contains(got, explanation) {
			t.Errorf("got %s, want the plain refusal of a wrong key", got)
		}
	})
}
