package parquet

import (
	"encoding/json"
	"os"
	"runtime"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/analyticstest"
)

// BenchmarkBatch encodes the largest batch. Its heap when full is the most that an Exporter holds.
func BenchmarkBatch(b *testing.B) {
	var records [][]byte
	for e := range analyticstest.Events(analyticstest.Month()) {
		data, err := json.Marshal(e)
		must(b, err)
		records = append(records, data)
		if len(records) == maxBatchEvents {
			break
		}
	}
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc) / (1 << 20)
	}
	before := heap()
	for b.Loop() {
		w := batchWriter{temp: b.TempDir(), files: map[string]*file{}}
		for _, data := range records {
			_, err := w.add(data)
			must(b, err)
		}
		b.StopTimer()
		b.ReportMetric(heap()-before, "heap-MiB")
		b.StartTimer()
		var size int64
		for _, f := range w.files {
			must(b, f.finish())
			must(b, f.out.Close())
			info, err := os.Stat(f.out.Name())
			must(b, err)
			size += info.Size()
		}
		b.ReportMetric(float64(size)/float64(w.events), "file-B/event")
		b.ReportMetric(float64(w.bytes)/float64(w.events), "JSON-B/event")
	}
}
