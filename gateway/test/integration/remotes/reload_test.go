//go:build e2e

package remotes_test

import (
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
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

func TestOnlyTheOperatorSeesDialAllow(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cfg := fixture.LoopbackConfig(t)
		cfg.Env, cfg.DialAllow = sim.ClientEnv(t), []string{"127.0.0.1:1935"}
		cfg.AuthTokenFile, cfg.Open = filepath.Join(t.TempDir(), "keys.txt"), false
		fixture.WriteFile(t, cfg.AuthTokenFile, "operator-key * all\ntenant-key yard all\n")
		running, _, hangup, set := fixture.StartReloadable(t, cfg)
		n := fixture.Node{Node: running}
		n.CreateRoom(t, "operator-key", `{"name":"yard"}`)
		reload := func(err error) {
			set(cfg, err)
			hangup <- syscall.SIGHUP
			time.Sleep(time.Second)
		}
		expect := func(key, text string, want bool) {
			t.Helper()
			header := []string{"Authorization", "Bearer " + key, "Content-Type", "application/json"}
			got := n.Do(t, "PUT", source, header, `{"url":"rtsp://127.0.0.1/a"}`)
			if got.StatusCode != http.StatusUnprocessableEntity || strings.Contains(got.Body, text) != want {
				t.Errorf("%s: got %d %s, want 422, and %q in it: %t", key, got.StatusCode, got.Body, text, want)
			}
		}
		const mistake = "is already set on line 3"
		reload(errors.New(mistake))
		expect("operator-key", "`dial-allow: 127.0.0.1:1935,127.0.0.1:554`", true)
		expect("operator-key", mistake, true)
		expect("tenant-key", "127.0.0.1:554", true)
		expect("tenant-key", ":1935", false)
		expect("tenant-key", mistake, false)

		cfg.DialAllow = []string{"[::1]:1935"}
		reload(nil)
		expect("operator-key", `dial-allow: '[::1]:1935,127.0.0.1:554'`, true)
		expect("operator-key", mistake, false)
	})
}
