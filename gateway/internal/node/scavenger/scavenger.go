// Package scavenger returns heap memory to the operating system after a burst of joins
// or leaves, keeps the runtime's soft memory limit within that of the control group, and
// limits the garbage in a large heap of media.
//
// The runtime grows the heap for a burst's garbage. A node that then only forwards media
// allocates too little to start a collection: the next one would be two minutes away,
// and the memory that it frees would stay with the process.
package scavenger

import (
	"context"
	"log/slog"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/sluicemedia/sluice/internal/base/resource"
)

const (
	sampleInterval = 2 * time.Second
	// A burst is over when less than quietBytes is allocated between two samples, or
	// less than its peak divided by quietRatio, because incoming media allocates steadily.
	quietBytes = 1 << 20
	quietRatio = 8
	// A release needs burstBytes of allocations since the previous one, plus a quarter
	// of the heap that was live then.
	burstBytes = 8 << 20
	// minReleaseInterval is the shortest time between two releases.
	minReleaseInterval = 20 * time.Second
)

// heapStats is a sample of the heap, in bytes.
type heapStats struct {
	allocated uint64 // since the start of the process
	live      uint64 // reachable at the last collection
	held      uint64 // not returned to the operating system
	scannable uint64 // may hold pointers
	percent   uint64 // the value of GOGC
}

type scavenger struct {
	read    func() heapStats
	release func()
	limit   uint64
	log     *slog.Logger

	allocated    uint64    // at the last sample
	peak         uint64    // the most allocated between two samples since the last release
	afterRelease heapStats // the first sample after the last release
	lastRelease  time.Time
}

// Run watches the heap until ctx is done. limit is one more limit of the process in bytes, or 0.
func Run(ctx context.Context, limit uint64, log *slog.Logger) {
	(&scavenger{read: readHeap, release: debug.FreeOSMemory, limit: limit, log: log}).run(ctx)
}

func (s *scavenger) run(ctx context.Context) {
	limit := newSoftLimit(resource.System())
	limit.configured = resource.LessReserve(s.limit)
	defer limit.remove()
	limit.update(time.Now())
	growth := newHeadroom()
	defer growth.set(defaultPercent)
	s.afterRelease = s.read()
	s.allocated = s.afterRelease.allocated
	ticker := time.NewTicker(sampleInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			limit.update(now)
			growth.update(readHeap())
			s.sample(now)
		}
	}
}

// sample releases memory if a burst has ended.
func (s *scavenger) sample(now time.Time) {
	h := s.read()
	recent := h.allocated - s.allocated
	s.allocated, s.peak = h.allocated, max(s.peak, recent)
	quiet := recent < max(quietBytes, s.peak/quietRatio)
	hadBurst := h.allocated-s.afterRelease.allocated >= burstBytes+s.afterRelease.live/4
	if !quiet || !hadBurst || now.Sub(s.lastRelease) < minReleaseInterval {
		return
	}
	start := time.Now()
	s.release()
	s.lastRelease, s.afterRelease = now, s.read()
	s.allocated, s.peak = s.afterRelease.allocated, 0
	s.log.Debug("memory released", "before", h.held, "after", s.afterRelease.held, "duration_ms", time.Since(start).Milliseconds())
}

// readHeap samples the heap. Unlike runtime.ReadMemStats it does not stop the world.
func readHeap() heapStats {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/gc/scan/total:bytes"},
		{Name: "/gc/gogc:percent"},
	}
	metrics.Read(samples)
	var v [7]uint64
	for i, s := range samples {
		if s.Value.Kind() == metrics.KindUint64 { // a later Go release may drop a metric
			v[i] = s.Value.Uint64()
		}
	}
	return heapStats{allocated: v[0], live: v[1], held: v[2] + v[3] + v[4], scannable: v[5], percent: v[6]}
}
