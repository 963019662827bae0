package parquet

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress/zstd"
	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var midnight = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newConfig(tb testing.TB) Config {
	tb.Helper()
	return Config{Store: filepath.Join(tb.TempDir(), "events"), Outbox: filepath.Join(tb.TempDir(), "outbox")}
}

// open returns an Exporter that the caller must close.
func open(t testing.TB, cfg Config) *Exporter {
	t.Helper()
	x, err := Open(cfg)
	must(t, err)
	return x
}

// event returns event n of a series whose events are step apart.
func event(n int, step time.Duration) schema.Event {
	return schema.Event{
		Version: schema.Version, ID: fmt.Sprintf("%08d", n), Time: midnight.Add(time.Duration(n) * step),
		Type: schema.SessionStarted, Node: "node-1", Room: "demo",
	}
}

// openFile reads a file with its own codec. The default one keeps channels, which must not cross
// synctest bubbles.
func openFile(t *testing.T, name string) *parquet.File {
	t.Helper()
	data, err := os.ReadFile(name)
	must(t, err)
	f, err := parquet.OpenFile(bytes.NewReader(data), int64(len(data)), parquet.FileCompressionCodecs(&zstd.Codec{}))
	must(t, err)
	return f
}

func readRows(t *testing.T, name string) []row {
	t.Helper()
	r := parquet.NewGenericReader[row](openFile(t, name))
	defer r.Close()
	rows := make([]row, r.NumRows())
	if n, err := r.Read(rows); n != len(rows) {
		t.Fatalf("%s: got %d rows and error %v, want %d", name, n, err, len(rows))
	}
	return rows
}

var storedName = regexp.MustCompile(`^date=(\d{4}-\d\d-\d\d)/\d{6}-[a-z2-7]{26}\.parquet$`)

// storedIDs returns the sorted IDs of the events in a directory. It checks that the directory
// holds nothing else, and that each event is in the partition of its date.
func storedIDs(t *testing.T, dir string) (ids []string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*", "*")) // also matches a leading dot
	must(t, err)
	for _, name := range names {
		m := storedName.FindStringSubmatch(filepath.ToSlash(name[len(dir)+1:]))
		if m == nil {
			t.Fatalf("got the file %s, want only %v", name, storedName)
		}
		for _, r := range readRows(t, name) {
			if r.Time.UTC().Format(time.DateOnly) != m[1] {
				t.Fatalf("%s has an event of %v", name, r.Time)
			}
			ids = append(ids, r.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// expectEvents checks that a directory has each of the events from..to-1 once, and no other.
func expectEvents(t *testing.T, dir string, from, to int) {
	t.Helper()
	var want []string
	for n := from; n < to; n++ {
		want = append(want, event(n, 0).ID)
	}
	if got := storedIDs(t, dir); !slices.Equal(got, want) {
		t.Fatalf("got %d events (%d distinct), want the %d from number %d on", len(got), len(slices.Compact(got)), len(want), from)
	}
}

func expectEmptyOutbox(t *testing.T, outbox string) {
	t.Helper()
	if entries, err := os.ReadDir(outbox); err != nil || len(entries) != 1 {
		t.Errorf("got %v and error %v in the outbox, want only the queue", entries, err)
	}
}
