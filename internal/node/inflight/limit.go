package inflight

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/internal/base/resource"
)

const (
	// minLimit is the smallest limit in bytes, with which an operator can still manage a node.
	minLimit = 16 << 20
	// unknownMemory is assumed on a system that does not say how much it has.
	unknownMemory = 4 << 30

	followInterval = 5 * time.Second
)

// DefaultLimit returns a third of the memory that the process may use, in bytes. The rest
// is for media, for evicted requests that have not ended yet, and for the garbage collector.
func DefaultLimit() int64 {
	system, runtime := resource.System(), resource.ReadRuntime()
	memory := system.Budget(runtime).Within(runtime.Limit).Within(system.Physical()).Limit
	if memory == 0 {
		memory = unknownMemory
	}
	return max(int64(memory/3), minLimit)
}

// FollowDefault keeps the limit at DefaultLimit until ctx is done.
func (b *Budget) FollowDefault(ctx context.Context) {
	ticker := time.NewTicker(followInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			b.SetLimit(DefaultLimit())
		}
	}
}
