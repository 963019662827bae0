package cli

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// TestConformanceStatus checks the exit status: 0 if no MUST check fails, 1 if one
// does, and 2 if no check ran.
func TestConformanceStatus(t *testing.T) {
	nodeURL := gatewaytest.Start(t).URL()
	broken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusTeapot)
	}))
	defer broken.Close()
	for _, tc := range []struct {
		name string
		args []string
		want int
	}{
		{"success", []string{"--whip", nodeURL + "/whip/demo", "--only", "WHIP-HTTP-01,WHIP-HTTP-02"}, 0},
		{"a MUST fails", []string{"--whip", broken.URL, "--only", "WHIP-HTTP-01"}, statusFailed},
		{"no endpoints", nil, statusNotRun},
		{"connection refused", []string{"--whip", "http://127.0.0.1:1/whip/demo"}, statusNotRun},
		{"no such check", []string{"--whip", nodeURL + "/whip/demo", "--only", "WHIP-HTTP-99"}, statusNotRun},
		{"ID without a check", []string{"--whip", nodeURL + "/whip/demo", "--only", "WHIP-TURN-05"}, statusNotRun},
		{"all skipped", []string{"--whip", nodeURL + "/whip/demo", "--only", "WHEP-HTTP-01"}, statusNotRun},
	} {
		t.Run(tc.name, func(t *testing.T) {
			err := run(t.Context(), append([]string{"conformance"}, tc.args...), io.Discard, io.Discard)
			got := 0
			if status, ok := errors.AsType[*statusError](err); ok {
				got = status.status
			} else if err != nil {
				t.Fatalf("got %v, want a statusError", err)
			}
			if got != tc.want {
				t.Errorf("got %d (%v), want %d", got, err, tc.want)
			}
		})
	}
}

// TestConformanceFormats only checks that each flag selects its format. Package
// conformance tests the full output.
func TestConformanceFormats(t *testing.T) {
	args := []string{"conformance", "--whip", gatewaytest.Start(t).URL() + "/whip/demo", "--only", "WHIP-HTTP-01", "--verbose"}
	for format, want := range map[string]string{"--json": "{", "--junit": "<?xml", "": "1 passed, 0 failed (0 MUST, 0 SHOULD), 0 skipped"} {
		var out, progress strings.Builder
		all := args
		if format != "" {
			all = append(slices.Clip(args), format)
		}
		if err := run(t.Context(), all, &out, &progress); err != nil {
			t.Fatalf("%s: %v", format, err)
		}
		if !strings.Contains(out.String(), want) {
			t.Errorf("%s: got %.60q, want %q in it", format, out.String(), want)
		}
		if !strings.Contains(progress.String(), "pass WHIP-HTTP-01") {
			t.Errorf("%s: progress is %q", format, progress.String())
		}
		if format == "--json" && !json.Valid([]byte(out.String())) {
			t.Errorf("not JSON: %s", out.String())
		}
	}
}
