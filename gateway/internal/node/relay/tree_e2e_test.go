//go:build e2e

package relay

import (
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestViewersAreCountedEverywhere(t *testing.T) {
	c := newCluster(t, 0, "a", "b", "c")
	publish(t, c.at("a"), "main", "s1").step(true)
	ready(t, c.pull("b", "a"))
	ready(t, c.pull("c", "b"))
	var all []*sfu.Subscription
	for _, name := range []string{"a", "b", "b", "c", "c", "c"} {
		s, err := c.at(name).rooms.Subscribe("room", "", sfu.SubscriptionConfig{})
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	for _, s := range all {
		testwait.Eventually(t, "all viewers are counted", func() bool { return s.Viewers() == len(all) })
	}
	for _, s := range all[1:] {
		s.Close()
	}
	testwait.Eventually(t, "closed viewers are no longer counted", func() bool { return all[0].Viewers() == 1 })
	testwait.Eventually(t, "c counts the remaining viewer", func() bool { return remoteViewers(t, c.at("c")) == 1 })
}

// While a room moves, its old and new nodes pull from each other. Viewer counts must
// not echo between them.
func TestMutualPullsCountViewersOnce(t *testing.T) {
	c := newCluster(t, 0, "a", "b", "c")
	a, b, edge := c.at("a"), c.at("b"), c.at("c")
	publish(t, a, "main", "s1").step(true)
	ready(t, c.pull("b", "a"))
	ready(t, c.pull("a", "b"))
	ready(t, c.pull("c", "b"))
	for i, next := range []struct {
		at     *node
		beyond [3]int // a, b and the edge
	}{{a, [3]int{0, 1, 1}}, {a, [3]int{0, 2, 2}}, {b, [3]int{1, 2, 3}}, {edge, [3]int{2, 3, 3}}} {
		s := subscribe(t, next.at)
		// With an echo the counts would only grow and miss one of these values.
		testwait.Eventually(t, "each is counted once", func() bool {
			return s.Viewers() == i+1 && [3]int{remoteViewers(t, a), remoteViewers(t, b), remoteViewers(t, edge)} == next.beyond
		})
	}
	if n, m := a.Feeds("room"), b.Feeds("room"); n != 2 || m != 2 {
		t.Errorf("a feeds %d nodes and b %d, want 2 each", n, m)
	}
}
