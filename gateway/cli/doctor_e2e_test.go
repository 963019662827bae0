//go:build e2e

package cli

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/doctor"
	"github.com/sluicemedia/sluice/internal/base/advice"
)

// TestDoctorDiagnosesMisconfiguration checks the finding and remedy for common
// mistakes, and that a correct setup passes.
func TestDoctorDiagnosesMisconfiguration(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	_, takenPort, _ := net.SplitHostPort(taken.Addr().String())
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte("short\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	base := []string{"--http", "127.0.0.1:0", "--media", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--turn", ":0", "--data", t.TempDir()}
	protectedURL := gatewaytest.Start(t, func(c *gateway.Config) { c.AuthTokenFile = tokenFile(t) }).URL()
	_, ffmpegErr := exec.LookPath("ffmpeg") // without it, the warning about it is correct
	for _, tc := range []struct {
		name             string
		args             []string
		status           int
		id, seen, remedy string
	}{
		{"correct setup", nil, 0, "", "", ""},
		{"port in use", []string{"--http", taken.Addr().String()}, 1, "port", "another process uses the port", advice.Local.FindListener("tcp", takenPort)},
		{"loopback media behind a proxy", []string{"--url", "https://media.example", "--auth-token-file", tokenFile(t)}, 1, "address", "their own loopback", "--media 0.0.0.0:8189"},
		{"invalid token file", []string{"--auth-token-file", file}, 1, "config", "line 1", "--auth-token-file"},
		{"public without authentication", []string{"--http", "0.0.0.0:0", "--media", "0.0.0.0:0", "--advertise", "198.51.100.7"}, 0, "access", "any client", "--auth-token-file"},
		{"no certificate", []string{"--tls-cert", file, "--tls-key", file}, 1, "certificate", "cannot be served", "openssl x509"},
		{"a node without a token", []string{protectedURL}, 2, "session", "requires a token", "SLUICE_TOKEN"},
		{"connection refused", []string{"http://127.0.0.1:1"}, 1, "http", "connection refused", advice.Local.FindListener("tcp", "1")},
	} {
		t.Run(tc.name, func(t *testing.T) {
			status, r := runDoctorJSON(t, append(slices.Clip(base), tc.args...)...)
			if status != tc.status {
				t.Errorf("exit status %d, want %d", status, tc.status)
			}
			found := tc.id == ""
			for _, c := range r.Results {
				wrong := c.Verdict == doctor.Fault || c.Verdict == doctor.Warning
				if wrong && c.ID != tc.id && (c.ID != "ffmpeg" || ffmpegErr == nil) {
					t.Errorf("%s: %s", c.ID, c.Seen)
				}
				found = found || c.ID == tc.id && strings.Contains(c.Seen, tc.seen) && strings.Contains(c.Remedy, tc.remedy)
			}
			if !found {
				t.Errorf("want %s with %q and %q in\n%+v", tc.id, tc.seen, tc.remedy, r.Results)
			}
		})
	}
}

// TestDoctorSettingSources checks that doctor reads the same flags, variables and file
// as serve, and reads the token as the other commands do.
func TestDoctorSettingSources(t *testing.T) {
	n := gatewaytest.Start(t, func(c *gateway.Config) { c.AuthTokenFile = tokenFile(t) })
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("any-room1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if status, r := runDoctorJSON(t, n.URL(), "--token-file", token); status != 0 || r.Partial {
		t.Errorf("--token-file: got %d, %+v", status, r)
	}
	t.Setenv("SLUICE_TOKEN", "any-room1")
	if status, r := runDoctorJSON(t, n.URL()); status != 0 || r.Partial {
		t.Errorf("SLUICE_TOKEN: got %d, %+v", status, r)
	}
	t.Setenv("SLUICE_DATA", t.TempDir())
	t.Setenv("SLUICE_ADMIN", "off")
	t.Setenv("SLUICE_TURN", "off")
	t.Setenv("SLUICE_RTMP", "off")
	status, r := runDoctorJSON(t, "--config", configFile(t, "http: "+strings.TrimPrefix(n.LocalURL(), "http://")+"\nmedia: "+n.MediaAddr().String()+"\n"))
	if status != 0 || len(r.Results) == 0 {
		t.Fatalf("running node: got %d, %+v", status, r)
	}
	for _, c := range r.Results {
		if c.ID == "port" && (strings.Contains(c.Target, "admin") || !strings.Contains(c.Seen, "a node is running here")) {
			t.Errorf("got %+v", c)
		}
	}
	for _, args := range [][]string{{"--config", configFile(t, "nonsense: 1\n")}, {"ftp://media.example"}, {"--room", "demo"}, {n.URL(), "--token-file", token + "x"}} {
		if status, _ := runDoctorJSON(t, args...); status != statusNotRun {
			t.Errorf("%q: exit status %d, want %d", args, status, statusNotRun)
		}
	}
}
