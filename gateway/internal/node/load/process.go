package load

import (
	"math"
	"runtime"
	"runtime/metrics"
	"slices"
	"time"
)

// schedLatencies is the runtime metric for how long goroutines wait to run.
const schedLatencies = "/sched/latencies:seconds"

// processReader reads the resource usage of the current process.
type processReader struct {
	sample []metrics.Sample
	before []uint64 // counts of the last histogram
	limits limitReader
}

func newProcessReader() *processReader {
	return &processReader{sample: []metrics.Sample{{Name: schedLatencies}}, limits: newLimitReader()}
}

func (r *processReader) read() Process {
	metrics.Read(r.sample)
	p := Process{Limits: r.limits.read(time.Now()), CPU: processTime(), Cores: runtime.GOMAXPROCS(0)}
	if r.sample[0].Value.Kind() == metrics.KindFloat64Histogram {
		p.Sched = r.p99(r.sample[0].Value.Float64Histogram())
	}
	return p
}

// p99 returns the 99th percentile of the values added to h since the last call.
func (r *processReader) p99(h *metrics.Float64Histogram) time.Duration {
	if len(r.before) != len(h.Counts) {
		r.before = make([]uint64, len(h.Counts))
	}
	var total uint64
	for i, n := range h.Counts {
		r.before[i], total = n-r.before[i], total+n-r.before[i]
	}
	defer copy(r.before, h.Counts)
	var above uint64 // count in the current bucket and above
	for i, n := range slices.Backward(r.before) {
		above += n
		if above > 0 && above*100 >= total {
			bound := h.Buckets[i]
			if math.IsInf(bound, -1) {
				bound = 0
			}
			return time.Duration(bound * float64(time.Second))
		}
	}
	return 0
}
