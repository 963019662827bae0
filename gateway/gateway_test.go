package gateway_test

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestStopEndsSessions(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t)
		session, _ := n.Post(t, "/whip/demo", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
		if len(n.Sessions().List()) != 1 {
			t.Fatalf("there is no session %s", session)
		}
		startTime := time.Now()
		if err := n.Stop(); err != nil {
			t.Errorf("Run returned %v", err)
		}
		if took := time.Since(startTime); took > 2*time.Second {
			t.Errorf("the stop took %v", took)
		}
		if left := n.Sessions().List(); len(left) != 0 {
			t.Errorf("%d sessions are left", len(left))
		}
		if _, err := sim.Dial(t, strings.TrimPrefix(n.LocalURL(), "http://")); err == nil {
			t.Error("the node still listens")
		}
	})
}

// TestStopDoesNotWaitForIdleConnections stops a node with one silent connection and one
// that is in the middle of a request.
func TestStopDoesNotWaitForIdleConnections(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := gatewaytest.Start(t)
		for _, text := range []string{"", "POST /whip/demo HTTP/1.1\r\nHost: x\r\nContent-Type: application/sdp\r\nContent-Length: 1000\r\n\r\nv=0"} {
			conn, err := sim.Dial(t, strings.TrimPrefix(n.LocalURL(), "http://"))
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.Close() }()
			if _, err := io.WriteString(conn, text); err != nil {
				t.Fatal(err)
			}
		}
		startTime := time.Now()
		if err := n.Stop(); err != nil {
			t.Errorf("Run returned %v", err)
		}
		if took := time.Since(startTime); took > gateway.StopTime+time.Second {
			t.Errorf("the stop took %v", took)
		}
	})
}

func TestAdmin(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t)
	testwait.Eventually(t, "the node is ready", func() bool { // the listener responds before the node is ready
		status, _ := fixture.Get(t, n.Client, n.AdminURL()+"/readyz")
		return status == http.StatusOK
	})
	for _, path := range []string{"/healthz", "/readyz", "/startupz", "/debug/pprof/", "/debug/pprof/goroutine?debug=1"} {
		if status, _ := fixture.Get(t, n.Client, n.AdminURL()+path); status != http.StatusOK {
			t.Errorf("%s: got %d, want 200", path, status)
		}
	}
	for _, path := range []string{"/metrics", "/debug/pprof/"} {
		if status, _ := fixture.Get(t, n.Client, n.LocalURL()+path); status != http.StatusNotFound {
			t.Errorf("%s is on the public listener: %d", path, status)
		}
	}
}

func TestNoAdmin(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t, func(c *gateway.Config) { c.Admin = "off" })
	if n.AdminURL() != "" {
		t.Errorf("there is an admin listener: %s", n.AdminURL())
	}
	if status, _ := fixture.Get(t, n.Client, n.LocalURL()+"/healthz"); status != http.StatusOK {
		t.Errorf("health: got %d", status)
	}
}

func TestMetrics(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithTokens(t))
	n.Post(t, "/whip/demo", "publish-key", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
	n.Do(t, "POST", "/whip/demo", []string{"Authorization", "Bearer wrong-token"}, "")
	n.Do(t, "BREW", "/whip/demo", nil, "")
	_, body := fixture.Get(t, sim.Client(t), n.AdminURL()+"/metrics")
	for _, want := range []string{
		"sluice_ready 1", "sluice_rooms 1", `sluice_sessions{role="publisher",state="connecting"} 1`,
		"sluice_auth_refused_total 1", `sluice_refused_total{problem="invalid-token"} 1`, "sluice_http_panics_total 0", "sluice_rtp_out_packets_total 0", "sluice_build_info{", "go_goroutines ",
		`sluice_http_request_seconds_count{method="POST",route="/whip/:room",status="201"} 1`,
		`sluice_http_request_seconds_count{method="POST",route="/whip/:room",status="401"} 1`,
		`sluice_http_request_seconds_count{method="other",route="none",status="405"} 1`,
	} {
		if !strings.Contains(body, want) {
			t.Errorf("%q is not in /metrics", want)
		}
	}
	if strings.Contains(body, "demo") {
		t.Error("a metric is labelled with a room, so its cardinality is unbounded")
	}
	if strings.Contains(body, "An error has occurred") {
		t.Error("a metric could not be collected")
	}
}

func TestNodeIDIsKept(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "deep", "data")
	ids := map[string]bool{}
	for range 2 {
		n := gatewaytest.Start(t, func(c *gateway.Config) { c.Data = data })
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		id, err := os.ReadFile(filepath.Join(data, "node-id"))
		if err != nil {
			t.Fatal(err)
		}
		ids[string(id)] = true
	}
	if len(ids) != 1 {
		t.Errorf("got the node IDs %v, want one", ids)
	}
	entries, err := os.ReadDir(data)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"analytics.db", "dvr", "node-id", "recordings", "registry", "sessions"}
	if !slices.EqualFunc(entries, want, func(e os.DirEntry, name string) bool { return e.Name() == name }) {
		t.Errorf("the data directory holds %v, want %v", entries, want)
	}
}

func TestNewRefuses(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	bad := filepath.Join(t.TempDir(), "bad")
	if err := os.WriteFile(bad, []byte("one two\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	badData := t.TempDir()
	if err := os.WriteFile(filepath.Join(badData, "node-id"), []byte("a.b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		change func(*gateway.Config)
		want   string
	}{
		"unsafe":          {func(c *gateway.Config) { c.HTTP = "0.0.0.0:0" }, "--open"},
		"port in use":     {func(c *gateway.Config) { c.HTTP = taken.Addr().String() }, "http: "},
		"admin in use":    {func(c *gateway.Config) { c.Admin = taken.Addr().String() }, "--admin"},
		"no token file":   {func(c *gateway.Config) { c.AuthTokenFile = bad + "x" }, "auth-token-file: "},
		"bad token file":  {func(c *gateway.Config) { c.AuthTokenFile = bad }, "line 1"},
		"bad certificate": {func(c *gateway.Config) { c.TLSCert, c.TLSKey = bad, bad }, "tls-cert"},
		"bad node id":     {func(c *gateway.Config) { c.Data = badData }, "node-id"},
		"data is a file":  {func(c *gateway.Config) { c.Data = bad }, "data: "},
		"TURN in use":     {func(c *gateway.Config) { c.TURN = taken.Addr().String() }, "turn: "},
		"no ffmpeg":       {func(c *gateway.Config) { c.TURN, c.RecordFFmpeg = "127.0.0.1:0", bad+"x" }, "record-ffmpeg: "},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := fixture.DefaultConfig(t)
			cfg.HTTP, cfg.Media, cfg.Admin, cfg.Data = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", t.TempDir()
			tc.change(&cfg)
			g, err := gateway.New(cfg, slog.New(slog.DiscardHandler))
			if err == nil {
				_ = g.Close()
				t.Fatal("no error")
			}
			if !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %q, want %q in it", err, tc.want)
			}
		})
	}
}

// TestWarnings checks that allowed but risky settings are logged at startup.
func TestWarnings(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*gateway.Config)
		want   string // expected warning; "" for none
	}{
		"on loopback":  {func(*gateway.Config) {}, ""},
		"no admin":     {func(c *gateway.Config) { c.Admin = "off" }, ""},
		"public admin": {func(c *gateway.Config) { c.Admin = ":0" }, "admin listener can be reached"},
		"public HTTP":  {func(c *gateway.Config) { c.HTTP, c.Media, c.Open = ":0", ":0", true }, "plain HTTP"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg, log := fixture.LoopbackConfig(t), &testlog.Buffer{}
			tc.change(&cfg)
			g, err := gateway.New(cfg, slog.New(slog.NewTextHandler(log, nil)))
			if err != nil {
				t.Fatal(err)
			}
			if err := g.Close(); err != nil {
				t.Error(err)
			}
			want := 0
			if tc.want != "" {
				want = 1
			}
			if got := log.Count("level=WARN"); got != want || log.Count(tc.want) == 0 && want > 0 {
				t.Errorf("got %d warnings, want %d with %q", got, want, tc.want)
			}
		})
	}
}

func TestClose(t *testing.T) {
	t.Parallel()
	cfg := fixture.DefaultConfig(t)
	cfg.HTTP, cfg.Media, cfg.Admin, cfg.Data = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", t.TempDir()
	g, err := gateway.New(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := g.Close(); err != nil {
		t.Errorf("got %v", err)
	}
}

func TestAnnounce(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t)
	var out strings.Builder
	if err := n.Announce(&out); err != nil {
		t.Fatal(err)
	}
	// Scripts read the last three lines.
	want := []string{
		"open     " + n.URL() + "/ ",
		"RTMP     rtmp://127.0.0.1:",
		"play     " + n.URL() + "/whep/demo ",
		"publish  " + n.URL() + "/whip/demo ",
		"media    " + n.MediaAddr().String() + " ",
		"admin    " + strings.TrimPrefix(n.AdminURL(), "http://") + " ",
	}
	if !slices.EqualFunc(slices.Collect(strings.Lines(out.String())), want, strings.HasPrefix) {
		t.Errorf("got\n%s\nwant lines that begin with %q", &out, want)
	}
}

// TestWildcard checks that the node's URL is reachable when it listens on 0.0.0.0.
func TestWildcard(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t, func(c *gateway.Config) { c.HTTP, c.Media = "0.0.0.0:0", ":0" })
	if strings.Contains(n.URL(), "0.0.0.0") {
		t.Errorf("the URL is %s", n.URL())
	}
	if status, _ := fixture.Get(t, n.Client, n.URL()+"/healthz"); status != http.StatusOK {
		t.Errorf("GET of the node's URL: got %d, want 200", status)
	}
}
