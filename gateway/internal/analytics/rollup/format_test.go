package rollup

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"testing"
	"time"
)

// TestFormat1 opens a file with rows, a journal and a copy. Its files in testdata must never change.
func TestFormat1(t *testing.T) {
	r, err := gzip.NewReader(bytes.NewReader(readFile(t, "testdata/format1.db.gz")))
	must(t, err)
	content, err := io.ReadAll(r)
	must(t, err)
	var want []Summary
	must(t, json.Unmarshal(readFile(t, "testdata/format1.json"), &want))
	if len(want) == 0 {
		t.Fatal("no summaries to compare")
	}
	s := open(t, Config{Path: writeFile(t, content)})
	for range 2 { // the second time, the journal has been added to the rows
		for _, w := range want {
			got := summarize(t, Query{From: w.From, To: w.To, By: w.By}, s)
			name := string(w.By) + " until " + w.To.Format(time.RFC3339)
			checkMetrics(t, name, got.Totals, w.Totals)
			if len(got.Items) != len(w.Items) {
				t.Fatalf("%s: got %d items, want %d", name, len(got.Items), len(w.Items))
			}
			for i, item := range got.Items {
				if item.Key != w.Items[i].Key {
					t.Errorf("%s: got key %q, want %q", name, item.Key, w.Items[i].Key)
				}
				checkMetrics(t, name+", "+item.Key, item.Metrics, w.Items[i].Metrics)
			}
		}
		must(t, s.Checkpoint())
	}
}
