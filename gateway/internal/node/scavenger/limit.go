package scavenger

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/sluicemedia/sluice/internal/base/resource"
)

// forcedGCInterval is the minimum time between forced garbage collections near the
// memory limit.
const forcedGCInterval = 10 * time.Second

// softLimit keeps the runtime's soft memory limit within that of the control group,
// so that garbage is collected before the kernel kills the process.
type softLimit struct {
	groups     resource.Cgroups
	configured uint64 // what --memory-limit leaves for the runtime; 0: no limit
	managed    bool   // neither GOMEMLIMIT nor the embedding program has set a limit
	set        bool   // update has set a limit
	lastGC     time.Time
}

func newSoftLimit(groups resource.Cgroups) *softLimit {
	_, given := os.LookupEnv("GOMEMLIMIT") // also "off"
	return &softLimit{groups: groups, managed: !given && resource.ReadRuntime().Limit == 0}
}

// update adjusts the soft limit to the control group's current limit and usage.
func (l *softLimit) update(now time.Time) {
	r := resource.ReadRuntime()
	budget := l.groups.Budget(r).Within(l.configured)
	switch {
	case !l.managed:
		budget = budget.Within(r.Limit)
	case budget.Limit == 0:
		l.remove()
	default:
		l.set = true
		// A limit below the memory in use would make the collector run continuously.
		debug.SetMemoryLimit(int64(max(budget.Limit, r.Needed+r.Needed/16+2<<20)))
	}
	// Admission uses the heap size of the last collection. A node that rejects sessions
	// allocates too little to trigger one, so it would not notice that memory has been
	// freed.
	if budget.Limit != 0 && budget.Used+2*budget.Reserve() > budget.Limit && now.Sub(l.lastGC) >= forcedGCInterval {
		l.lastGC = now
		runtime.GC()
	}
}

// remove clears the limit that update has set.
func (l *softLimit) remove() {
	if l.set {
		l.set = false
		debug.SetMemoryLimit(math.MaxInt64)
	}
}
