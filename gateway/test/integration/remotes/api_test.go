//go:build e2e

package remotes_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

func TestRefusals(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := startNode(t, func(c *gateway.Config) { c.Cluster, c.BootstrapExpect = "127.0.0.1:0", 1 })
		send(t, n, "POST", "/v1/rooms", `{"name":"private","e2ee":true}`, 201)
		for i := range 15 {
			send(t, n, "PUT", fmt.Sprint(source, i), onDemand, 201)
		}
		for i := range 8 {
			send(t, n, "PUT", fmt.Sprint(destination, i), `{"url":"srt://127.0.0.1:9000","enabled":false}`, 201)
		}
		send(t, n, "PUT", source, onDemand, 201)
		for _, tc := range []struct{ method, path, body, want string }{
			{"PUT", source, `{}`, "invalid-url"},
			{"PUT", source, toPlatform, "invalid-url"},
			{"PUT", source, `{"url":"` + n.AdminURL() + `"}`, "address-not-allowed"},
			{"PUT", source, `{"url":"rtsp://` + n.ClusterAddress() + `"}`, "address-not-allowed"},
			{"PUT", destination + "0", `{"url":"rtmp://127.0.0.1/a","publication":"a b"}`, "field-invalid"},
			{"PUT", room + "/destinations/.a", toPlatform, "not-found"},
			{"PUT", source + "x", onDemand, "too-many-sources"},
			{"PUT", destination, toPlatform, "too-many-destinations"},
			{"PUT", "/v1/rooms/none/sources/main", onDemand, "room-not-found"},
			{"GET", "/v1/rooms/none/sources", "", "room-not-found"},
			{"PUT", "/v1/rooms/private/sources/main", onDemand, "room-encrypted"},
			{"PUT", "/v1/rooms/private/destinations/out", toPlatform, "room-encrypted"},
			{"PATCH", room, `{"hls":false,"e2ee":true}`, "room-encrypted"},
			{"GET", destination, "", "destination-not-found"},
			{"DELETE", source + "x", "", "source-not-found"},
		} {
			if a := n.Do(t, tc.method, tc.path, fixture.AsJSON, tc.body); fixture.ProblemName(t, a) != tc.want {
				t.Errorf("%+v: got %d %s", tc, a.StatusCode, a.Body)
			}
		}
		if a := n.Do(t, "PUT", source, []string{"Origin", "https://other.example"}, permanent); fixture.ProblemName(t, a) != "origin-refused" {
			t.Errorf("from another origin: got %d %s", a.StatusCode, a.Body)
		}
		if items, _ := fixture.ListPage[remote](t, n, "GET", room+"/sources"); len(items) != 16 || items[0].Target != "rtsp://"+cameraAddress {
			t.Errorf("got %v, want 16 unchanged sources", items)
		}

		withoutAllow := fixture.Start(t)
		send(t, withoutAllow, "POST", "/v1/rooms", `{"name":"yard"}`, 201)
		send(t, withoutAllow, "PUT", source, permanent, 422)
	})
}

func TestSecrets(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		const marker = "MARKER"
		cam := startCamera(t, camera.Config{User: marker, Password: marker + "@:/# %"})
		startPlatform(t)
		var seen testlog.Buffer
		cfg := fixture.LoopbackConfig(t)
		fixture.WithDialLoopback(&cfg)
		start := func(key string) fixture.Node {
			cfg.SecretKeyFile = ""
			if key != "" {
				cfg.SecretKeyFile = filepath.Join(t.TempDir(), "key")
				fixture.WriteFile(t, cfg.SecretKeyFile, strings.Repeat(key, 32))
			}
			return fixture.AsNode(gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(&seen, &slog.HandlerOptions{Level: slog.LevelDebug}))))
		}
		n := start("a")
		send(t, n, "POST", "/v1/rooms", `{"name":"yard"}`, 201)
		stream := fixture.OpenStream(t, sim.Client(t), n.LocalURL()+room+"/events")
		put := func(path, url, secret, state, cause string) {
			fmt.Fprintln(&seen, n.Do(t, "PUT", path, fixture.AsJSON, fmt.Sprintf(`{"url":%q,"secret":%q}`, url, secret)))
			if !await(t, n, path, state, cause).Sealed {
				t.Errorf("%s is not sealed", path)
			}
		}
		for _, scheme := range []string{"rtsp", "http"} {
			put(source, scheme+"://MARKER@127.0.0.1:9/MARKER?k=MARKER", marker, "retrying", "unreachable")
		}
		const url = "rtsp://MARKER@" + cameraAddress + "/MARKER?k=MARKER"
		put(source, url, marker, "retrying", "unauthorized")
		put(source, url, marker+"@:/# %", "live", "")
		put(source, "rtsp://a:MARKER/MARKER%", marker, "live", "") // refused
		for _, scheme := range []string{"rtmp", "http"} {
			put(destination, scheme+"://127.0.0.1:9/MARKER?k=MARKER", marker, "retrying", "unreachable")
		}
		put(destination, "rtmp://"+platformAddress+"/MARKER", marker, "live", "")
		for text := ""; !strings.Contains(text, "destination.changed") || !strings.Contains(text, `"state":"live"`); {
			text = stream.Next(t).Data
			fmt.Fprintln(&seen, text)
		}
		stream.Close()
		for _, path := range []string{room, room + "/sources", room + "/destinations", room + "/sessions", room + "/publications"} {
			fmt.Fprintln(&seen, send(t, n, "GET", path, "", 200))
		}
		fmt.Fprintln(&seen, n.Metrics(t))

		accepted := cam.Accepted()
		for _, key := range []string{"", "b"} {
			stop(t, n)
			n = start(key)
			await(t, n, source, "idle", "secret-key")
			await(t, n, destination, "idle", "secret-key")
			wantConnections(t, cam, time.Second, 0, accepted)
		}
		send(t, n, "PATCH", destination, `{"enabled":false}`, 200) // needs no key, and keeps the secret
		stop(t, n)
		n = start("a")
		send(t, n, "PATCH", destination, `{"enabled":true}`, 200)
		await(t, n, destination, "live", "")
		stop(t, n)

		for line := range strings.Lines(seen.String()) {
			if strings.Contains(line, marker) {
				t.Errorf("the secret is in: %s", line)
			}
		}
		// The registry stores values in base64, at any of three alignments.
		forms := []string{marker, "TUFSS0VS", "1BUktFU", "NQVJLRV"}
		err := filepath.WalkDir(cfg.Data, func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			data, err := os.ReadFile(path)
			if slices.ContainsFunc(forms, func(form string) bool { return bytes.Contains(data, []byte(form)) }) {
				t.Errorf("the secret is in %s", path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}

func TestPreflight(t *testing.T) {
	t.Parallel()
	short := filepath.Join(t.TempDir(), "key")
	fixture.WriteFile(t, short, "short")
	for name, set := range map[string]func(*gateway.Config){
		"dial-allow":      func(c *gateway.Config) { c.DialAllow = []string{"camera"} },
		"secret-key-file": func(c *gateway.Config) { c.SecretKeyFile = short },
	} {
		cfg := fixture.LoopbackConfig(t)
		set(&cfg)
		if _, refusals := cfg.Preflight(t.Context()); len(refusals) != 1 || !strings.Contains(refusals[0].Error(), name) {
			t.Errorf("got %v, want a refusal of %s", refusals, name)
		}
	}
}

// An unescaped / or ? ends the authority, so that a part of the password is taken for the host or port.
func TestSplitPasswordIsRefused(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := startNode(t)
		for _, c := range []struct{ path, url string }{
			{source, "rtsp://cam.user:4711/rest@127.0.0.1/stream"},
			{source, "rtsp://cam.user:4711?rest@camera/stream"},
			{source, "rtsp://viewer:first@4711.x/rest@127.0.0.1:8554"},
			{source, "rtsp://viewer@example.test:4711/rest==@127.0.0.1/stream"},
			{source, "http://viewer:4711/rest@127.0.0.1/whep"},
			{destination, "rtmp://viewer:4711/rest@127.0.0.1/live"},
		} {
			a := n.DoJSON(t, "PUT", c.path, "", `{"url":"`+c.url+`"}`)
			if fixture.ProblemName(t, a) != "invalid-url" || strings.Contains(a.Body, ":4711") {
				t.Errorf("%s: got %d %s, want invalid-url", c.url, a.StatusCode, a.Body)
			}
		}
		for _, c := range []struct{ path, url string }{
			{source, "rtsp://camera.test:8554/user=viewer&password=p@ss"},
			{source, "rtsp://camera.test/viewer/p@ss"},
			{source, "rtsp://127.0.0.1:8554/viewer/p@ss"},
			{destination, "rtmp://viewer:secret@platform.test:1935/live/stream@4711"},
		} {
			if a := n.DoJSON(t, "PUT", c.path, "", `{"url":"`+c.url+`"}`); fixture.ProblemName(t, a) != "" {
				t.Errorf("%s: got %d %s, want success", c.url, a.StatusCode, a.Body)
			}
		}
	})
}
