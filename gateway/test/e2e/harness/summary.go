//go:build e2e && linux

package harness

import (
	"encoding/json"
	"testing"
	"time"
)

// ReportedFigures is what reports contribute to an item of the summary.
type ReportedFigures struct {
	Key            string
	ViewerSessions int                          `json:"viewer_sessions"`
	Minutes        float64                      `json:"minutes_watched"`
	Start          struct{ Count, P50 float64 } `json:"start_ms"`
	Freezes        int
	FreezeRatio    float64 `json:"freeze_ratio"`
}

// SummaryReader returns the JSON of a GET request.
type SummaryReader func(path string) string

// Await polls the summary until the figures of a protocol satisfy ok.
func (get SummaryReader) Await(t *testing.T, protocol, what string, ok func(ReportedFigures) bool) (f ReportedFigures) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; Pause(t, 250*time.Millisecond) {
		var summary struct{ Items []ReportedFigures }
		if err := json.Unmarshal([]byte(get("/v1/analytics/summary?by=protocol")), &summary); err != nil {
			t.Fatal(err)
		}
		for _, f := range summary.Items {
			if f.Key == protocol && ok(f) {
				t.Logf("%s: %+v", what, f)
				return f
			}
		}
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s: got %+v", what, summary.Items)
		}
	}
}
