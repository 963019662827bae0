//go:build e2e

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
	"github.com/sluicemedia/sluice/internal/bench"
)

// TestBenchStatus checks the exit status: 0 if every viewer was served, 1 if one was
// not, and 2 if there was nothing to measure.
func TestBenchStatus(t *testing.T) {
	nodeURL := gatewaytest.Start(t).URL()
	broken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusTeapot)
	}))
	defer broken.Close()
	quick := []string{"bench", "--viewers", "2,3", "--duration", "1s", "--settle", "100ms", "--bitrate", "300000"}
	for _, tc := range []struct {
		name string
		args []string
		want int
	}{
		{"success", []string{"--whip", nodeURL + "/whip/demo", "--whep", nodeURL + "/whep/demo", "--spacing", "100us", "--srtp", "gcm128"}, 0},
		{"slow video alone", []string{"--whip", nodeURL + "/whip/camera", "--whep", nodeURL + "/whep/camera", "--fps", "10", "--no-audio", "--bitrate", "100000"}, 0},
		{"joins fail", []string{"--whip", nodeURL + "/whip/demo", "--whep", broken.URL}, statusFailed},
		{"no endpoints", nil, statusNotRun},
		{"connection refused", []string{"--whip", "http://127.0.0.1:1/whip/demo"}, statusNotRun},
		{"no frames", []string{"--whip", nodeURL + "/whip/still", "--fps", "0"}, statusNotRun},
		{"no such profile", []string{"--whep", nodeURL + "/whep/demo", "--srtp", "null"}, statusNotRun},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var out, progress strings.Builder
			err := run(t.Context(), append(quick, append(tc.args, "--json", "--verbose")...), &out, &progress)
			got := 0
			if status, ok := errors.AsType[*statusError](err); ok {
				got = status.status
			} else if err != nil {
				t.Fatalf("got %v, want a statusError", err)
			}
			if got != tc.want {
				t.Fatalf("got %d (%v), want %d", got, err, tc.want)
			}
			if tc.want == statusNotRun {
				return
			}
			var report bench.Report
			if err := json.Unmarshal([]byte(out.String()), &report); err != nil || len(report.Steps) != 2 {
				t.Fatalf("got %v and\n%s", err, out.String())
			}
			// Audio alone would be 50 packets per second.
			if got := report.Steps[0].Media.Published; slices.Contains(tc.args, "--no-audio") && (report.Stream.FrameRate != 10 || got >= 50) {
				t.Errorf("got %+v and %v packets per second", report.Stream, got)
			}
			if strings.Count(progress.String(), "viewers, ") != 2 {
				t.Errorf("progress is %q", progress.String())
			}
		})
	}
}

// TestBenchUsage checks that invalid flags are rejected before any request is sent.
func TestBenchUsage(t *testing.T) {
	for _, args := range [][]string{{"--viewers", "many"}, {"--duration", "20"}, {"--nonsense"}, {"--ramp", "x"}} {
		err := run(t.Context(), append([]string{"bench", "--whep", "http://127.0.0.1:1/"}, args...), io.Discard, io.Discard)
		if _, ok := errors.AsType[*statusError](err); err == nil || ok {
			t.Errorf("%q: got %v, want a usage error", args, err)
		}
	}
}
