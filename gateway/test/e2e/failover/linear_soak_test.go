//go:build e2e && long && linux

package failover_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// TestE2ESoakClusterLinear is TestE2EClusterLinear with five minutes of random faults.
func TestE2ESoakClusterLinear(t *testing.T) {
	checkLinearizable(t, 8, 0, func(p *placementClients) {
		rnd := rand.New(rand.NewPCG(7, 7))
		between := func(least, most time.Duration) time.Duration {
			return least + time.Duration(rnd.Int64N(int64(most-least)))
		}
		for start := time.Now(); time.Since(start) < 5*time.Minute; {
			harness.Pause(t, between(time.Second, 3*time.Second))
			repair := nodeFaults[rnd.IntN(len(nodeFaults))](p.c.Nodes[rnd.IntN(len(p.c.Nodes))])
			harness.Pause(t, between(0, 3200*time.Millisecond))
			repair()
		}
	})
}
