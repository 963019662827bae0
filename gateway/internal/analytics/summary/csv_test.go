package summary

import (
	"encoding/csv"
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/rollup"
)

func TestQuoteText(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"=1+1", "+1", "-a1", "@sum", "\t=1", " 1", "007", "1e5", "2030-01-31", "1-2", "(5)", "TRUE", "false", "mar-1", "SEPT2", "December-2030"} {
		if got := quoteText(text); got != "'"+text {
			t.Errorf("%q: got %q, want it quoted", text, got)
		}
	}
	for _, text := range []string{"", "demo", "room-1", "_call.x", "(other)", "marketing-1", "may", "DE", "true-crime"} {
		if got := quoteText(text); got != text {
			t.Errorf("%q: got %q, want it unchanged", text, got)
		}
	}
}

// flatten adds the values of a JSON object to into, by their paths.
func flatten(prefix string, object map[string]any, into map[string]string) {
	for name, value := range object {
		switch v := value.(type) {
		case map[string]any:
			flatten(prefix+name+".", v, into)
		case float64:
			into[prefix+name] = strconv.FormatFloat(v, 'f', -1, 64)
		case string:
			into[prefix+name] = v
		default:
			into[prefix+name] = ""
		}
	}
}

func TestCSVHasTheFiguresOfJSON(t *testing.T) {
	t.Parallel()
	full := rollup.Metrics{
		PublisherSessions: 1, ViewerSessions: 2, PeakViewers: 3, MinutesWatched: 4.0 / 3, MinutesPublished: 5, BytesSent: 6e12, BytesReceived: 7,
		StartMS: rollup.Percentiles{Count: 8, P50: new(int64(9)), P95: new(int64(10)), P99: new(int64(11))},
		Freezes: 12, FreezeRatio: new(1e-7), LayerChanges: 13, Drops: 14,
		DropCauses: map[string]int64{"a": 15}, TroubleCauses: map[string]int64{"a": 16}, LayerCauses: map[string]int64{"b": 17},
	}
	result := Result{By: rollup.ByRoom, Totals: full, Items: []rollup.Item{{Key: `a,"b"`, Metrics: full}, {Key: "007"}}}
	text, err := result.CSV()
	if err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(strings.NewReader(string(text))).ReadAll()
	if err != nil || len(rows) != 3 {
		t.Fatalf("got %q, %v, want three rows", text, err)
	}
	var object map[string]any
	encoded, _ := json.Marshal(result.Items[0])
	if err := json.Unmarshal(encoded, &object); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{}
	flatten("", object, want)
	if len(rows[0]) != len(want) {
		t.Errorf("got the columns %v, want those of %v", rows[0], want)
	}
	for i, name := range rows[0] {
		if rows[1][i] != want[name] {
			t.Errorf("%s: got %q, want %q", name, rows[1][i], want[name])
		}
	}
	if want := "\r\n'007,0,0,0,0,0,0,0,0,,,,0,,0,0,0,0,0\r\n"; !strings.HasSuffix(string(text), want) {
		t.Errorf("got %q, want it to end in %q", text, want)
	}

	result.By, result.Items = rollup.ByDay, []rollup.Item{{Key: "2030-01-31T00:00:00Z"}}
	if text, _ := result.CSV(); !strings.Contains(string(text), "\n2030-01-31T00:00:00Z,") {
		t.Errorf("got %q, want the time unchanged", text)
	}
}
