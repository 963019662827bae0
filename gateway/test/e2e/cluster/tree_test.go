//go:build e2e && long && linux

package cluster_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// TestE2EClusterBroadcast relays one room through a tree of seven nodes: the owner
// feeds two, which feed four.
func TestE2EClusterBroadcast(t *testing.T) {
	tree := startTree(t)
	machine := realtime.Watch(t)
	wantAllFrames(t, machine, "broadcast", harness.AwaitPlayback(t, time.Now(), tree.viewers))
	links := func(n *gatewaytest.Member, direction string) float64 {
		value, err := n.Metric(t.Context(), "sluice_relay_links", `direction="`+direction+`"`)
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	var all float64
	for _, n := range tree.c.Nodes {
		all += links(n, "in")
	}
	if fed := links(tree.c.Nodes[0], "out"); fed != 2 || all != 6 {
		machine.Errorf("the owner feeds %.0f nodes, and there are %.0f links, want 2 and 6", fed, all)
	}
}

// relayTree is a room of the first of seven nodes.
type relayTree struct {
	c       *gatewaytest.Cluster
	room    string
	viewers harness.Audience // one per node, in the order of the nodes
}

func startTree(t *testing.T) *relayTree {
	t.Helper()
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Nodes: 3, Flags: []string{"--relay", "always", "--relay-fanout", "2"}})
	for range 4 {
		c.Add().Start()
	}
	for _, n := range c.Nodes[3:] {
		n.WaitReady(harness.JoinLimit)
	}
	tree := &relayTree{c: c, room: harness.ClaimRoomOn(t, c, c.Nodes[0], "broadcast")}
	tree.viewers.Studio = gatewaytest.StartStudio(t, nil)
	c.Publish(c.Nodes[0].URL+"/whip/"+tree.room, tree.viewers.Studio)
	for _, n := range c.Nodes {
		p := c.Play(n.URL + "/whep/" + tree.room)
		harness.AwaitFrames(t, &p.Seen)
		tree.viewers.Seen = append(tree.viewers.Seen, &p.Seen)
	}
	harness.AwaitFlow(t, tree.viewers)
	return tree
}
