//go:build e2e

package parquet

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
)

// duckDB runs a script in a directory, and returns the rows of each query as a JSON array.
func duckDB(t *testing.T, dir, script string) (results []json.RawMessage) {
	t.Helper()
	program, err := filepath.Abs(filepath.Join(cmp.Or(os.Getenv("SLUICE_TOOLS"), "../../../../.tools"), "clients", "duckdb"))
	must(t, err)
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, "-no-init", "-bail", "-json")
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Stdin = strings.NewReader("SET autoinstall_known_extensions = false;\n" + script)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("duckdb, which scripts/deps installs: %v\n%s", err, &stderr)
	}
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var result json.RawMessage
		if err := d.Decode(&result); errors.Is(err, io.EOF) {
			return results
		} else if err != nil {
			t.Fatalf("%v in the output of duckdb:\n%s", err, out)
		}
		results = append(results, result)
	}
}

// otherRelease is a row with fewer columns than row, and one that row lacks.
type otherRelease struct {
	Version int32     `parquet:"version"`
	Time    time.Time `parquet:"time,timestamp(millisecond)"`
	Type    string    `parquet:"type"`
	Room    string    `parquet:"room"`
	Role    string    `parquet:"role"`
	Moved   bool      `parquet:"moved"`
	Codec   string    `parquet:"codec"`
}

func TestDocumentedQueries(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	x := open(t, cfg)
	for n, e := range []schema.Event{
		{Session: "a", Type: schema.SessionStarted},
		{Session: "a", Type: schema.SessionUsage, DurationMS: 360_000, FirstFrameMS: 250, PlayedMS: 1000, Freezes: 1, FreezeMS: 500},
		{Session: "a", Type: schema.LayerChanged, Before: "high", After: "low", Cause: "bandwidth"},
		{Session: "a", Type: schema.SessionSummary, DurationMS: 360_000, PlayedMS: 1000, Freezes: 1, FreezeMS: 500, Dropped: true, Cause: "timeout"},
		{Session: "b", Type: schema.SessionStarted, Moved: true},
		{Session: "b", Type: schema.SessionUsage, DurationMS: 720_000},
	} {
		e.Version, e.ID, e.Time, e.Node = schema.Version, event(n, 0).ID, midnight.Add(time.Duration(n)*(12*time.Hour+time.Millisecond)), "node-1"
		e.Room, e.Role, e.Protocol, e.Country, e.Device, e.Transport = "café", schema.Viewer, schema.WebRTC, "DE", "phone", "udp"
		x.Put(e)
	}
	must(t, errors.Join(x.Flush(t.Context()), x.Close()))
	// Its name sorts first, so without union_by_name it would determine the columns.
	must(t, parquet.WriteFile(filepath.Join(cfg.Store, "date=2026-03-01", "0.parquet"), []otherRelease{
		{Version: 1, Time: midnight, Type: "session.started", Room: "café", Role: "viewer", Codec: "av1"},
		{Version: 2, Time: midnight, Type: "session.started", Room: "café", Role: "viewer"},
	}))

	page, err := os.ReadFile("../../../../docs/parquet.md")
	must(t, err)
	var script strings.Builder
	for _, block := range regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllSubmatch(page, -1) {
		script.Write(block[1])
	}
	script.WriteString("SELECT DISTINCT typeof(time) AS time, typeof(date) AS date, count(codec) AS codecs FROM events GROUP BY ALL;")
	want := []string{
		`[{"room":"café","sessions":2,"hours":0.3}]`,
		`[{"country":"DE","device":"phone","start_p95_ms":250,"freeze_ratio":0.5}]`,
		`[{"cause":"timeout","transport":"udp","drops":1}]`,
		`[{"time":"2026-03-01 00:00:00+00","type":"session.started","before":null,"after":null,"cause":null,"freeze_ms":null},
{"time":"2026-03-01 12:00:00.001+00","type":"session.usage","before":null,"after":null,"cause":null,"freeze_ms":500},
{"time":"2026-03-02 00:00:00.002+00","type":"session.layer_changed","before":"high","after":"low","cause":"bandwidth","freeze_ms":null},
{"time":"2026-03-02 12:00:00.003+00","type":"session.summary","before":null,"after":null,"cause":"timeout","freeze_ms":500}]`,
		`[{"time":"TIMESTAMP WITH TIME ZONE","date":"DATE","codecs":1}]`,
	}
	got := duckDB(t, filepath.Dir(cfg.Store), script.String())
	if len(got) != len(want) {
		t.Fatalf("got %d results, want %d: %s", len(got), len(want), got)
	}
	for i := range want {
		if string(got[i]) != want[i] {
			t.Errorf("query %d: got %s, want %s", i+1, got[i], want[i])
		}
	}
	reference, err := os.ReadFile("../../../../docs/reference/analytics-events.md")
	must(t, err)
	for _, column := range parquet.SchemaOf(row{}).Fields() {
		if !strings.Contains(string(reference), "`"+column.Name()+"`") {
			t.Errorf("the reference does not name the column %s", column.Name())
		}
	}
}
