package cluster

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// BenchmarkClaim claims unowned rooms on the leader. All nodes run in one process over
// loopback and share its CPUs.
func BenchmarkClaim(b *testing.B) {
	for _, nodes := range []int{1, 3} {
		for _, clients := range []int{1, 64, 256} {
			b.Run(fmt.Sprintf("%dnodes/%dclients", nodes, clients), func(b *testing.B) {
				n := startLeader(b, nodes)
				runClaims(b, n, clients)
			})
		}
	}
}

func startLeader(b *testing.B, nodes int) *Node {
	b.Helper()
	if nodes == 1 {
		return open(b, b.TempDir(), discardLog)
	}
	leader, _ := leaderOf(b, startCluster(b, nodes, discardLog))
	return leader.Node
}

func runClaims(b *testing.B, n *Node, clients int) {
	b.Helper()
	self := n.Self()
	var next atomic.Int64
	var running sync.WaitGroup
	worst := make([]time.Duration, clients)
	b.ResetTimer()
	for c := range clients {
		running.Go(func() {
			for i := next.Add(1); i <= int64(b.N); i = next.Add(1) {
				start := time.Now()
				if _, err := n.Claim(b.Context(), Request{}, fmt.Sprint("room-", i), self.Node, self.Incarnation); err != nil {
					b.Error(err)
					return
				}
				worst[c] = max(worst[c], time.Since(start))
			}
		})
	}
	running.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "claims/s")
	var slowest time.Duration
	for _, w := range worst {
		slowest = max(slowest, w)
	}
	b.ReportMetric(float64(slowest.Microseconds())/1000, "worst-ms")
}
