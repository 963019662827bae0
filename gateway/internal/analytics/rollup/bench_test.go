package rollup

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/analyticstest"
)

// BenchmarkMonth summarizes a million sessions of three nodes. One store does the work of all
// three, and the result is encoded and decoded as it is between nodes.
func BenchmarkMonth(b *testing.B) {
	month := analyticstest.Month()
	end := month.Start.Add(month.Duration)
	s := open(b, Config{Now: clockAt(end)})
	start := time.Now()
	must(b, s.Load(analyticstest.Events(month)))
	b.Logf("loaded in %v; the file has %d MiB", time.Since(start), s.Stats().Size>>20)

	run := func(name string, q Query) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			var message []byte
			for b.Loop() {
				p, err := s.Query(b.Context(), q)
				must(b, err)
				message, err = p.MarshalBinary()
				must(b, err)
				must(b, p.UnmarshalBinary(message))
				if got := p.Summary(); got.Totals.ViewerSessions == 0 || got.PeakIsBound || got.Truncated {
					b.Fatalf("got %d viewers, bound %v, truncated %v", got.Totals.ViewerSessions, got.PeakIsBound, got.Truncated)
				}
			}
			b.ReportMetric(float64(len(message))/(1<<20), "MiB/result")
		})
	}
	for _, by := range groupings {
		run("by="+string(by), Query{From: month.Start, To: end, By: by})
	}
	run("until-noon", Query{From: month.Start, To: end.Add(-12 * time.Hour)})
	run("largest-room", Query{From: month.Start, To: end, Room: "room-1", By: ByCountry})
	run("allowed-rooms", Query{From: month.Start, To: end, Allow: func(room string) bool { return len(room) > 7 }})
	run("last-day-by-minute", Query{From: end.Add(-day), To: end, By: ByMinute})
	run("last-week-by-hour", Query{From: end.Add(-7 * day), To: end, By: ByHour})
}

// BenchmarkHeap reports the live heap of a store with histories of different lengths, and what a
// summary of the last week allocates.
func BenchmarkHeap(b *testing.B) {
	liveHeap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // empties bbolt's pool of pages
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	for _, days := range []int{10, 100, 400} {
		b.Run(fmt.Sprint("days=", days), func(b *testing.B) {
			before, length := liveHeap(), time.Duration(days)*day
			end := epoch.Add(length)
			s := open(b, Config{Now: clockAt(end)})
			must(b, s.Load(analyticstest.Events(analyticstest.Config{Start: epoch, Duration: length, Sessions: 1000 * days})))
			b.ReportAllocs()
			for b.Loop() {
				p, err := s.Query(b.Context(), Query{From: end.Add(-7 * day), To: end})
				must(b, err)
				p.Summary()
			}
			b.ReportMetric((liveHeap()-before)/1024, "KiB-heap")
			b.ReportMetric(float64(s.Stats().Size)/(1<<20), "MiB-file")
		})
	}
}

// BenchmarkPut includes the commits, one for every hundred events.
func BenchmarkPut(b *testing.B) {
	events := slices.Collect(analyticstest.Events(analyticstest.Config{Start: epoch, Duration: day, Sessions: 10_000, Nodes: 1}))
	s := open(b, Config{})
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		s.Put(events[i%len(events)])
		if i%100 == 0 {
			must(b, s.Flush())
		}
	}
}
