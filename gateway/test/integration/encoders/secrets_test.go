//go:build e2e

package encoders_test

import (
	"log/slog"
	"net/url"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// Names are shown to viewers and logged, so a secret in their place must go no further.
func TestSecretInPlaceOfAName(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cfg, log := fixture.LoopbackConfig(t), &testlog.Buffer{}
		fixture.WithKeys(t)(&cfg)
		cfg.RTMP = rtmpAddress("n1")
		n := fixture.AsNode(gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))))
		n.CreateRoom(t, admin, fixture.DemoRoomJSON)
		const static, unknown = "publish-key", "token-of-a-webhook"
		key, jwt := fixture.Room{T: t, Node: n}.StreamKey().Secret, fixture.Mint(t, fixture.ClaimsWith("ann", "demo", auth.Publish))
		invite := fixture.Room{T: t, Node: n}.Invite("{}").Secret

		sdp := fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly)
		for _, c := range []struct{ method, path, token, body, want string }{
			{"POST", "/whip/demo/" + key, key, sdp, "not-found"},
			{"POST", "/whip/demo/" + key, static, sdp, "not-found"},
			{"POST", "/whip/demo/" + static, static, sdp, "not-found"},
			{"POST", "/whip/demo/" + static, key, sdp, "not-found"},
			{"POST", "/whip/demo/" + static + ".m3u8", jwt, sdp, "not-found"},
			{"POST", "/whip/demo/" + invite, static, sdp, "not-found"},
			{"POST", "/whip/" + key, "", sdp, "not-found"},
			{"POST", "/whip/" + static, static, sdp, "not-found"},
			{"POST", "/whip/" + jwt, "", sdp, "not-found"},
			{"POST", "/whip/" + unknown, "", sdp, "unauthorized"},
			{"POST", "/whep/demo/" + key, viewer, sdp, "not-found"},
			{"GET", "/play/" + key, "", "", "not-found"},
			{"GET", "/hls/" + key + "/index.m3u8", viewer, "", "not-found"},
			{"PUT", "/v1/rooms/demo/destinations/" + key, admin, `{"url":"rtmp://127.0.0.1/live"}`, "not-found"},
			{"POST", "/v1/rooms", admin, `{"name":"` + key + `"}`, "field-invalid"},
			{"PATCH", "/v1/rooms/demo", admin, `{"mix":{"name":"` + static + `"}}`, "field-invalid"},
			{"PATCH", "/v1/rooms/demo", admin, `{"backup":"` + key + `"}`, "field-invalid"},
			{"POST", "/v1/rooms/demo/join", "", fixture.WithPassword(static), "field-invalid"},
			{"PUT", "/v1/rooms/demo/destinations/out", admin, `{"url":"rtmp://127.0.0.1/live","publication":"` + key + `"}`, "field-invalid"},
			{"POST", "/whip/demo/" + unknown + "-screen", unknown, sdp, "not-found"},
		} {
			headers := fixture.JSONHeaders(c.token)
			if c.body == sdp {
				headers = append(fixture.BearerOf(c.token), "Content-Type", "application/sdp")
			}
			a := n.Do(t, c.method, c.path, headers, c.body)
			if got := fixture.ProblemName(t, a); got != c.want || strings.Contains(a.Body, key) {
				t.Errorf("%s %.70s: got %d %q, want %q without the secret", c.method, c.path, a.StatusCode, got, c.want)
			}
		}

		n.Do(t, "GET", "/play/"+invite, nil, "")
		n.Do(t, "POST", "/whep/"+invite, append(fixture.BearerOf(fixture.Room{T: t, Node: n}.Guest("eve")), "Content-Type", "application/sdp"), sdp)

		allow, _ := dial.ParseAllow([]string{"127.0.0.1"})
		dialer := dial.New(dial.Config{Allow: allow, Env: sim.ClientEnv(t)})
		for _, path := range []string{static, unknown, "demo/" + static} {
			to := bridge.Remote{URL: &url.URL{Scheme: "rtmp", Host: cfg.RTMP, Path: "/" + path}, Secret: key}
			if w, err := rtmp.Push(t.Context(), dialer, to, nil, h264); err == nil {
				t.Errorf("RTMP to %s was accepted", path)
				_ = w.Close()
			}
		}

		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		for _, secret := range []string{key, static, jwt, unknown, invite} {
			if log.Contains(secret) {
				t.Errorf("the log contains %.50s", secret)
			}
		}
	})
}
