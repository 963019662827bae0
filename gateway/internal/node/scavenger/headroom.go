package scavenger

import (
	"os"
	"runtime/debug"
)

const (
	// defaultPercent and minPercent bound the heap's growth between two collections, as GOGC does.
	defaultPercent, minPercent = 100, 50
	// minHeadroom is the growth in bytes below which more collections would save too little.
	minHeadroom = 32 << 20
	// headroomPerScan is the growth that each scannable byte earns, because the cost of a collection follows those.
	// Three fifths of a heap of viewers are scannable, and about a quarter of a heap of stored streams.
	headroomPerScan = 2
)

// headroom collects garbage sooner in a large heap of media, which has few pointers and is cheap
// to collect. A heap of sessions keeps the default, and so does a burst of joins.
type headroom struct {
	managed bool   // GOGC is not set
	percent uint64 // as last set; any other value is the embedding program's
}

func newHeadroom() *headroom {
	_, given := os.LookupEnv("GOGC") // a setting of the runtime, like GOMEMLIMIT
	return &headroom{managed: !given, percent: defaultPercent}
}

func (r *headroom) update(h heapStats) {
	const step = 10 // each change stops the world briefly
	percent := 100 * max(minHeadroom, headroomPerScan*h.scannable) / max(h.live, 1)
	r.set(min(max(percent/step*step, minPercent), defaultPercent))
}

func (r *headroom) set(percent uint64) {
	if r.managed && percent != r.percent && readHeap().percent == r.percent {
		r.percent = percent
		debug.SetGCPercent(int(percent))
	}
}
