//go:build e2e && long && linux

package cluster_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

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
