package memory

import (
	"cmp"
	"runtime"

	"github.com/sluicemedia/sluice/internal/base/resource"
)

const (
	// minLimit is the smallest limit of a ledger, in bytes. It lets one connection reach the limits
	// of its protocol.
	minLimit = 40 << 20
	// unknownMemory is assumed on a system that does not say how much it has.
	unknownMemory = 4 << 30
	// weightUnit is the weight of a byte of heap.
	weightUnit = 1 << 12
)

// Limits are the memory limits of a node, in bytes.
type Limits struct {
	Total   int64 // of the process and its children
	Process int64 // of the process alone; at most Total
}

// ledger returns the limit of Ledger.load. The other half is for garbage and for what no caller can grow.
func (l Limits) ledger() int64 { return max(l.Process/2, minLimit) }

// processWeight returns the weight with which child processes alone fill the ledger at three
// quarters of the total.
func (l Limits) processWeight() int64 { return max(1, l.ledger()*weightUnit/(l.Total/4*3)) }

// Pressure says how close the process is to its limit, by measurement.
type Pressure uint8

// Values of Pressure.
const (
	Normal   Pressure = iota
	High              // new sessions will soon be refused for every caller
	Critical          // they are refused
)

// System reads the limits and the use of this process's memory.
type System struct {
	groups     resource.Cgroups
	configured uint64 // 0: none
	soft       uint64 // the runtime's soft limit before the node adjusts it; 0: none
}

// NewSystem returns a System with an additional limit in bytes, unless that is 0.
func NewSystem(limit int64) *System {
	return &System{groups: resource.System(), configured: uint64(limit), soft: resource.ReadRuntime().Limit}
}

// Limits returns the lowest of the limits that apply. Any goroutine may call it.
func (s *System) Limits() Limits {
	group, _ := s.groups.Memory()
	total := group.Within(s.groups.Physical()).Within(s.configured)
	total.Limit = cmp.Or(total.Limit, max(s.soft, unknownMemory))
	process := resource.Memory{Limit: resource.LessReserve(total.Limit)}.Within(s.soft).Within(s.groups.Mappable(resource.ReadRuntime()))
	return Limits{Total: int64(total.Limit), Process: int64(process.Limit)}
}

// Measure is a Config.Measure.
func (s *System) Measure() Pressure {
	if pressure := s.pressure(); pressure < Critical {
		return pressure
	}
	runtime.GC() // the live heap is that of the last collection, and no session should end on an old figure
	return s.pressure()
}

func (s *System) pressure() Pressure {
	switch m := s.groups.Budget(resource.ReadRuntime()).Within(s.soft).Within(resource.LessReserve(s.configured)); {
	case m.Limit == 0 || m.Used+2*m.Reserve() <= m.Limit:
		return Normal
	case m.Used+m.Reserve() <= m.Limit:
		return High
	default:
		return Critical
	}
}
