//go:build e2e

package cluster

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/memnet"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// A draining leader hands over and then chooses nodes for its rooms and viewers, among those
// whose loads it knows.
func TestLoadsSurviveHandOver(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startDistantCluster(t, "a", "a", "b")
		near, far := c.nodes[:2], c.nodes[2]
		c.stop(far) // so that a near node leads
		leaderOf(t, near)
		far.start(t, c.configure)
		c.settle()
		time.Sleep(100 * time.Second) // idle connections are closed
		leader, others := leaderOf(t, near)
		if err := leader.HandOver(t.Context(), others[0].name); err != nil {
			t.Fatal(err)
		}
		for start := time.Now(); time.Since(start) < newLeaderGrace; time.Sleep(10 * time.Millisecond) {
			for _, s := range c.nodes {
				if _, known := leader.Load(s.name); !known {
					t.Fatalf("after %v: %s lacks the load of %s", time.Since(start), leader.name, s.name)
				}
			}
		}
	})
}

// At a distance, an election and the connections to its winner take several seconds. A node
// whose load is unknown meanwhile gets no rooms, viewers or jobs.
func TestLoadsSurviveDistantElections(t *testing.T) {
	t.Parallel()
	for name, sites := range map[string][]string{
		"all voters apart":  {"a", "b", "c"},
		"one far non-voter": {"a", "a", "a", "b"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := startDistantCluster(t, sites...)
				for range testwait.Size(1, 5) {
					time.Sleep(100 * time.Second) // idle connections are closed
					leader, others := leaderOf(t, c.nodes)
					c.expectDeath(leader)
					thaw := leader.network.(*memnet.Host).Freeze()
					checkLoadsStayKnown(t, others)
					thaw()
					c.settle()

					leader, _ = leaderOf(t, c.nodes)
					if err := leader.HandOver(t.Context(), ""); err != nil {
						t.Logf("hand over: %v", err) // raft stops waiting after an election timeout
					}
					checkLoadsStayKnown(t, c.nodes)
					c.settle()
				}
			})
		})
	}
}
