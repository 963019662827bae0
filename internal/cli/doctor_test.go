package cli

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/doctor"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// runDoctorJSON runs `sluice doctor --json` and returns its exit status and its report.
func runDoctorJSON(t *testing.T, args ...string) (status int, r *doctor.Report) {
	t.Helper()
	var out strings.Builder
	err := run(t.Context(), append([]string{"doctor", "--json"}, args...), &out, io.Discard)
	if statusErr, ok := errors.AsType[*statusError](err); ok {
		status = statusErr.status
	} else if err != nil {
		t.Fatalf("%q: got %v, want a statusError", args, err)
	}
	if out.Len() == 0 {
		return status, nil
	}
	r = new(doctor.Report)
	if err := json.Unmarshal([]byte(out.String()), r); err != nil {
		t.Fatalf("%q: %v in\n%s", args, err, out.String())
	}
	return status, r
}

func tokenFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(path, []byte("any-room1 * publish,subscribe\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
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

func TestDoctorReportsRoomWarnings(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t, func(c *gateway.Config) {
		c.AuthTokenFile = keyFile(t, "admin-token * all\nmedia-token * publish,subscribe\n")
	})
	api := apiClient{URL: n.URL(), credentials: credentials{TokenFile: keyFile(t, "admin-token")}}
	for _, proof := range []string{"name", "token"} {
		room := map[string]any{"name": "by-" + proof, "members": []string{"ann"}, "member_proof": proof}
		if _, err := api.call(t.Context(), "POST", "/v1/rooms", room); err != nil {
			t.Fatal(err)
		}
	}
	for token, want := range map[string][]string{"admin-token": {"by-name"}, "media-token": nil} {
		_, report := runDoctorJSON(t, n.URL(), "--token", token)
		var got []string
		for _, r := range report.Results {
			if r.ID != "rooms" {
				continue
			}
			got = append(got, r.Target)
			if r.Verdict != doctor.Warning || !strings.Contains(r.Seen, "name is a password") {
				t.Errorf("%s: got %+v, want a warning about member names", token, r)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got warnings for %q, want %q", token, got, want)
		}
	}
}
