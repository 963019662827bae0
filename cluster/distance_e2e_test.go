//go:build e2e

package cluster

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// Each run restarts one node and freezes the leader.
func TestDistantNodesStayAlive(t *testing.T) {
	t.Parallel()
	for name, sites := range map[string][]string{
		"one far voter":     {"a", "a", "b"},
		"all voters apart":  {"a", "b", "c"},
		"one far non-voter": {"a", "a", "a", "b"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := startDistantCluster(t, sites...)
				for run := range testwait.Size(7, 20) {
					c.restart(c.nodes[run%len(c.nodes)])
					c.settle()
					c.freezeLeader(run)
					c.settle()
				}
			})
		})
	}
}

// A leader that hands over is healthy, although it sends no heartbeats until it has a
// connection to its successor.
func TestHandOverAtADistance(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startDistantCluster(t, "a", "b", "c")
		for range 2 {
			leader, _ := leaderOf(t, c.nodes)
			time.Sleep(100 * time.Second) // idle connections are closed
			if err := leader.HandOver(t.Context(), ""); err != nil {
				t.Logf("hand over: %v", err) // raft stops waiting after an election timeout
			}
			c.settle()
		}
	})
}
