package remotes_test

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestDialAllowReloads(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		startCamera(t, camera.Config{})
		cfg := fixture.LoopbackConfig(t)
		cfg.Env = sim.ClientEnv(t)
		running, _, hangup, set := fixture.StartReloadable(t, cfg)
		allow := func(entries ...string) {
			cfg.DialAllow = entries
			set(cfg, nil)
			hangup <- syscall.SIGHUP
			time.Sleep(time.Second)
		}
		n, body := fixture.Node{Node: running}, `{"url":"rtsp://127.0.0.1/a"}`
		send(t, n, "POST", "/v1/rooms", `{"name":"yard"}`, 201)
		if got := send(t, n, "PUT", source, body, 422).Body; !strings.Contains(got, `dial-allow: 127.0.0.1:554`) {
			t.Errorf("got %s, want the line to add", got)
		}
		allow("127.0.0.1:554")
		allow("mistake") // keeps the list
		send(t, n, "PUT", source, body, 201)
		await(t, n, source, "live", "")
		allow()
		send(t, n, "PUT", source+"2", body, 422)

		// Switching a destination off works although its address is no longer allowed.
		startPlatform(t)
		allow(platformAddress)
		send(t, n, "PUT", destination, toPlatform, 201)
		await(t, n, destination, "live", "")
		allow()
		send(t, n, "PATCH", destination, `{"enabled":false,"secret":"other"}`, 422)
		send(t, n, "PATCH", destination, `{"enabled":false}`, 200)
		await(t, n, destination, "idle", "")
		send(t, n, "PATCH", destination, `{"enabled":true}`, 422)
	})
}
