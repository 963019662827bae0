//go:build e2e

package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestDuplicateWaits(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"copy", "renamed copy", "same name"} {
		for role, size := range map[string]int{"leader": 3, "voter": 3, "follower": 4, "sole voter": 2} {
			t.Run(kind+"/"+role, func(t *testing.T) {
				simulate(t, func(t *testing.T) { testDuplicateWaits(t, kind, role, size) })
			})
		}
	}
}

func testDuplicateWaits(t *testing.T, kind, role string, size int) {
	nodes := startCluster(t, size)
	original := nodes[slices.IndexFunc(nodes, func(s *testNode) bool { return s.view.isVoter() != (role == "follower") })]
	duplicate, advice := newTestNode(t, 0), "--node"
	duplicate.name = original.name
	switch kind {
	case "copy":
		duplicate, advice = copyOf(t, original, original.name, nodes), "folder registry"
	case "renamed copy":
		duplicate, advice = copyOf(t, original, "copy", nodes), "folder registry"
	}
	time.Sleep(newLeaderGrace)
	leader, others := leaderOf(t, nodes)
	if role == "leader" && leader != original || role == "voter" && leader == original {
		next := original
		if role == "voter" {
			next = others[0]
		}
		if err := leader.HandOver(t.Context(), next.name); err != nil {
			t.Fatal(err)
		}
		time.Sleep(newLeaderGrace)
		leader = next
	}
	want, before := original.Self(), leader.Status()

	var text logBuffer
	duplicate.start(t, joining(nodes, 0), text.capture)
	time.Sleep(4 * warnAfter)
	wantNotReady(t, duplicate)
	wantUndisturbed(t, nodes, want)
	if got := leader.Status(); got.Term != before.Term || got.Applied != before.Applied {
		t.Errorf("got %+v, want it unchanged from %+v", got, before)
	}
	if !slices.ContainsFunc(strings.Split(text.String(), "\n"), func(line string) bool {
		return strings.Contains(line, "level=ERROR") && strings.Contains(line, original.address) && strings.Contains(line, advice)
	}) {
		t.Errorf("got no error with %s and %q in:\n%s", original.address, advice, text.String())
	}

	if leader != original { // the other voters elect a leader without the duplicate
		leader.stop(t)
		nodes = slices.DeleteFunc(nodes, func(s *testNode) bool { return s == leader })
		time.Sleep(2 * newLeaderGrace)
		wantNotReady(t, duplicate)
	}
	duplicate.stop(t)
	claimWithRetry(t, original, "room")
	wantUndisturbed(t, nodes, want)
}

// A copy takes the place of a node that is cut off. The node does not adopt the copy's
// incarnation, and rejoins when the copy has stopped.
func TestDisplacedNodeRejoins(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"n1", "copy"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := startCluster(t, 3)
				original, network := nodes[0], &netSwitch{}
				copied := copyOf(t, original, name, nodes)
				original.stop(t)
				original.start(t, joining(nodes, 0), func(c *Config) { c.netFault = network.fault })
				original.awaitReady(t)
				before := original.Self()
				network.cut(original, true)
				copied.start(t, joining(nodes, 0))
				copied.awaitReady(t)
				want := copied.Self()
				network.cut(original, false)
				time.Sleep(4 * warnAfter)
				if got := original.Self(); got != before {
					t.Errorf("got %+v, want it unchanged from %+v", got, before)
				}
				if original.Outdated() == nil {
					t.Error("the original does not report that it was replaced")
				}
				wantUndisturbed(t, nodes[1:], want)
				copied.stop(t)
				testwait.Eventually(t, "the original rejoins", func() bool { return original.Self().Incarnation > want.Incarnation })
				time.Sleep(newLeaderGrace)
				wantUndisturbed(t, nodes[1:], original.Self())
				if !original.view.raftHasLeader() {
					t.Error("the original does not receive the log")
				}
			})
		})
	}
}
