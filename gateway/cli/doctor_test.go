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
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/doctor"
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

func TestDoctorReportsRoomWarnings(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t, func(c *gateway.Config) {
		c.AuthTokenFile = keyFile(t, "admin-token * all\nmedia-token * publish,subscribe\n")
	})
	api := apiClient{URL: n.URL(), TokenFile: keyFile(t, "admin-token")}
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
