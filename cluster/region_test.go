package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// growCluster starts one node per region, one after the other, so that the first ones
// become the voters.
func growCluster(t *testing.T, regions ...string) (nodes []*testNode, grow func(regions ...string) []*testNode) {
	t.Helper()
	grow = func(regions ...string) []*testNode {
		for _, region := range regions {
			s := newTestNode(t, len(nodes)+1)
			join := joining(nodes, 0)
			if len(nodes) == 0 {
				join = joining(nil, 1)
			}
			s.start(t, join, func(c *Config) { c.Region = region })
			nodes = append(nodes, s)
			s.awaitReady(t)
		}
		return nodes
	}
	nodes = grow(regions...)
	awaitVoters(t, nodes, votersFor(len(nodes)))
	return nodes, grow
}

// votersOf returns the voters as the leader knows them.
func votersOf(t *testing.T, nodes []*testNode) string {
	t.Helper()
	leader, _ := leaderOf(t, nodes)
	return strings.Join(leader.Status().Voters, " ")
}

func TestMajorityGathersInTheLargestRegion(t *testing.T) {
	simulate(t, func(t *testing.T) {
		_, grow := growCluster(t, "ap", "sa", "us", "us", "eu")
		nodes := grow("eu", "eu")
		const want = "n5 n6 n7"
		testwait.Eventually(t, "the voters include "+want, func() bool {
			voters := votersOf(t, nodes)
			if n := len(strings.Fields(voters)); n < 5 {
				t.Fatalf("got %d voters, want at least 5 at all times", n)
			}
			return len(strings.Fields(voters)) == 5 && strings.HasSuffix(voters, want)
		})
		leader, _ := leaderOf(t, nodes)
		last := leader.raft.LastIndex()
		time.Sleep(3 * time.Second)
		if leader.raft.LastIndex() != last {
			t.Errorf("the voters keep changing: %s", votersOf(t, nodes))
		}
	})
}

func TestNoVoteMovesWhileAVoterIsDown(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes, grow := growCluster(t, "eu", "us", "ap", "eu", "us")
		nodes[2].stop(t)
		time.Sleep(2 * deadAfter)
		nodes = grow("eu")
		time.Sleep(3 * time.Second)
		if got := votersOf(t, slices.Delete(slices.Clone(nodes), 2, 3)); got != "n1 n2 n3 n4 n5" {
			t.Errorf("got the voters %s, want the first five", got)
		}
		nodes[2].start(t, joining(nodes, 0), func(c *Config) { c.Region = "ap" })
		testwait.Eventually(t, "all nodes of eu vote", func() bool { return votersOf(t, nodes) == "n1 n2 n3 n4 n6" })
	})
}

func TestVotersStayUnlessAllMembersHaveRegions(t *testing.T) {
	simulate(t, func(t *testing.T) {
		_, grow := growCluster(t, "eu", "", "us", "eu", "us")
		nodes := grow("eu")
		time.Sleep(3 * time.Second)
		if got := votersOf(t, nodes); got != "n1 n2 n3 n4 n5" {
			t.Errorf("got the voters %s, want the first five", got)
		}
	})
}

// A snapshot of an older node has member records without regions.
func TestHeartbeatsRestoreRegions(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes, _ := growCluster(t, "eu", "us", "ap")
		for _, s := range nodes {
			members := s.Members()
			for i := range members {
				members[i].Region = ""
			}
			s.machine.members.Store(&members)
			s.heartbeatTracker.update(heartbeatResponse{})
		}
		time.Sleep(time.Second)
		for _, s := range nodes {
			if m := s.Members(); m[0].Region != "eu" || m[1].Region != "us" || m[2].Region != "ap" {
				t.Errorf("%s: got %+v", s.name, m)
			}
		}
	})
}

// Nodes that are added for a large audience stop together afterwards.
func TestTemporaryNodesCannotTakeTheQuorum(t *testing.T) {
	for name, regions := range map[string][]string{
		"next to a majority": {"eu", "eu", "eu", "us", "us"},
		"in a new region":    {"eu", "eu", "ap", "ap", "sa"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes, grow := growCluster(t, regions...)
				all := grow("us", "us", "us")
				time.Sleep(3 * time.Second)
				voters := strings.Fields(votersOf(t, all))
				if added := slices.DeleteFunc(slices.Clone(voters), func(name string) bool { return name <= "n5" }); len(added) > 2 {
					t.Fatalf("got the voters %v, want at most two of the added nodes", voters)
				}
				for _, s := range all[len(nodes):] {
					s.stop(t)
				}
				leaderOf(t, nodes)
			})
		})
	}
}
