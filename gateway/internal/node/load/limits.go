package load

import (
	"math"
	"time"

	host "github.com/sluicemedia/sluice/internal/base/resource"
)

const (
	// limitsInterval is how often the limits are read. They can change at run time.
	limitsInterval = 500 * time.Millisecond

	// Memory that a session is expected to need, in bytes. A publisher's keyframe cache is
	// left out: it gives way when memory is short, and one caller's unconnected offers
	// must not keep all viewers out.
	viewerMemory    = 64 << 10
	publisherMemory = 128 << 10
)

// limitReader reads the Limits of this process.
type limitReader struct {
	groups host.Cgroups
	at     time.Time
	cpu    host.CPU
	last   Limits
}

func newLimitReader() limitReader { return limitReader{groups: host.System()} }

func (r *limitReader) read(now time.Time) Limits {
	if now.Sub(r.at) < limitsInterval {
		return r.last
	}
	cpu, runtime := r.groups.CPU(), host.ReadRuntime()
	memory := r.groups.Budget(runtime).Within(runtime.Limit)
	r.last = Limits{Quota: cpu.Quota, Memory: memory.Used, MemoryLimit: memory.Limit}
	if periods := increase(r.cpu.Periods, cpu.Periods); periods > 0 && r.cpu.Quota > 0 {
		r.last.Throttled = increase(r.cpu.Throttled, cpu.Throttled) / periods
	}
	r.at, r.cpu = now, cpu
	return r.last
}

// freeMemory returns the bytes that are left for new sessions of a role, after those
// that are still joining. Publishers may use half of the reserve.
func (c *controller) freeMemory(role Role, r request) float64 {
	if c.last.MemoryLimit == 0 {
		return math.Inf(1)
	}
	reserve := float64(host.Memory{Limit: c.last.MemoryLimit}.Reserve())
	if role == Publisher {
		reserve /= 2
	}
	if c.gates[role].closed && c.gates[role].reason == ReasonMemory {
		reserve *= 1.25 // hysteresis
	}
	joining := c.joining(Viewer, r)*viewerMemory + c.joining(Publisher, r)*publisherMemory
	return float64(c.last.MemoryLimit) - reserve - float64(c.last.Memory) - float64(joining)
}
