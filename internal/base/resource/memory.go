package resource

import (
	"math"
	"runtime/metrics"
)

// Memory is a usage and its limit, in bytes. A zero Limit means that there is none.
type Memory struct{ Used, Limit uint64 }

// Reserve returns how far below the limit usage should stay: an eighth of it, at
// most 128 MiB.
func (m Memory) Reserve() uint64 { return min(m.Limit/8, 128<<20) }

// LessReserve returns what a limit of the whole process leaves for the runtime. Zero means none.
func LessReserve(limit uint64) uint64 { return limit - Memory{Limit: limit}.Reserve() }

// Runtime is the memory of the Go runtime, in bytes.
type Runtime struct {
	Mapped uint64 // obtained from the system
	Total  uint64 // obtained from the system and not released
	Needed uint64 // Total without free pages and what was allocated since the last collection
	Limit  uint64 // the soft limit (GOMEMLIMIT); 0: none
}

// ReadRuntime returns the runtime's current memory use. It does not stop the world.
func ReadRuntime() Runtime {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/gc/gomemlimit:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) uint64 {
		if samples[i].Value.Kind() != metrics.KindUint64 {
			return 0
		}
		return samples[i].Value.Uint64()
	}
	r := Runtime{Mapped: value(0), Total: minus(value(0), value(1))}
	r.Needed = minus(r.Total, value(2)+minus(value(3), value(4)))
	if limit := value(5); limit < math.MaxInt64 {
		r.Limit = limit
	}
	return r
}

// Budget returns what the runtime needs and what the control group leaves for it:
// the group's limit, less its reserve and its usage outside the runtime, such as
// socket buffers and child processes. The process's resource limits may leave less.
func (c Cgroups) Budget(r Runtime) Memory {
	m := Memory{Used: r.Needed}
	if group, ok := c.Memory(); ok {
		m.Limit = max(1, minus(group.Limit, group.Reserve()+minus(group.Used, r.Total)))
	}
	return m.Within(c.Mappable(r))
}

// Within returns m with the lower of its limit and another one; zero means none.
func (m Memory) Within(limit uint64) Memory {
	if limit != 0 && (m.Limit == 0 || limit < m.Limit) {
		m.Limit = limit
	}
	return m
}
