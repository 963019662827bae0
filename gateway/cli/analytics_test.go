package cli

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestAnalyticsAsksANode(t *testing.T) {
	t.Parallel()
	url := gatewaytest.Start(t).URL()
	sluice(t, "analytics", "--url", url, "--from", "2030-01-31T18:00:00+01:00", "--to", "2030-01-31", "--by", "hour").
		expect(t, 0, "From 2030-01-31T17:00:00Z to 2030-02-01T00:00:00Z", "HOUR", "(total)")
	sluice(t, "analytics", "--url", url, "--from", "7d", "--csv").expect(t, 0, "key,publisher_sessions,", ",drops\n", "From 2", "Z to 2")
	sluice(t, "analytics", "--url", url, "--json").expect(t, 0, `"viewer_sessions":0`)
	sluice(t, "analytics", "--url", url, "--from", "soon").expect(t, 1, "from must be a time")
	sluice(t, "analytics", "--url", url, "--csv", "--json").expect(t, 2, "cannot be used together")
}

func TestAnalyticsNamesUnreachableNodes(t *testing.T) {
	t.Parallel()
	url := serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("format") == "csv" {
			w.Header().Set("Content-Type", "text/csv")
			w.Header().Set("Sluice-Unreachable", "n2, n3")
			_, _ = io.WriteString(w, "key\r\ndemo\r\n")
			return
		}
		_, _ = io.WriteString(w, `{"unreachable":["n2","n3"],"truncated":true,"items":[{"key":"demo","publisher_sessions":1,"viewer_sessions":2,
			"peak_viewers":3,"minutes_watched":4.26,"start_ms":{"p50":310},"freeze_ratio":0.0125,"drops":5}]}`)
	})
	sluice(t, "analytics", "--url", url, "--csv").expect(t, 1, "key\ndemo\n", "did not respond: n2, n3")
	table := sluice(t, "analytics", "--url", url).expect(t, 1, "did not respond: n2, n3", "more rows").stdout
	if want := "demo 1 2 3 4.3 310ms 1.25% 5"; !strings.Contains(strings.Join(strings.Fields(table), " "), want) {
		t.Errorf("got %q, want the row %q", table, want)
	}
}
