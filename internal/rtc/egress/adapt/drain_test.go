//go:build e2e

package adapt_test

import (
	"fmt"
	"testing"
)

// A call starts on the best layers, and then steps down to what the link only just carries.
// Retransmissions can keep the queue full from there on.
func TestBudgetDrainsTheQueueOfItsStart(t *testing.T) {
	start := func(t *testing.T, seed uint64, kbps int) {
		t.Helper()
		simulateCall(t, seed, "key", constrained(kbps), []int{1, 0, 0, 0}, func(p *participant) {
			p.watch(6 * second)
			if got := p.watch(4 * second); got.dropped > 5 {
				p.Errorf("got %d dropped packets and the layers %v, want at most 5", got.dropped, got.layers)
			}
		})
	}
	forSeeds(t, func(t *testing.T, seed uint64) {
		t.Helper()
		start(t, seed, 1600)
	})
	// With these seeds, the loss is too low to raise an alarm every second.
	for seed, kbps := range map[uint64]int{36: 2000, 77: 1600} {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { start(t, seed, kbps) })
	}
}
