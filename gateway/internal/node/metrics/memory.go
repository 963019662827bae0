package metrics

import (
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/resource"
)

// Memory reports the ledger, and the memory of the process that it does not explain.
func Memory(ledger *memory.Ledger) Source {
	return func(out Sink) {
		u := ledger.Usage(0)
		u.Bytes["unaccounted"] = max(0, int64(resource.ReadRuntime().Needed)-u.Heap)
		GaugeBy(out, "sluice_memory_bytes", "Memory that is charged to clients, by its use. unaccounted is the rest of what the process needed at the last garbage collection.",
			"use", u.Bytes)
		Gauge(out, "sluice_memory_usage_ratio", "Share of the clients' memory budget that is in use. The client that uses the most is throttled above 0.8, and disconnected above 1.",
			u.Ratio)
		CounterBy(out, "sluice_memory_shortage_total", "Work that was refused or ended because memory was short.",
			"action", map[string]uint64{"refused": u.Refused, "ended": u.Ended})
	}
}
