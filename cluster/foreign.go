package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// foreignClusterAdvice tells an operator how to make one cluster of several. No node can tell
// which has the data to keep, because each may have accepted writes.
const foreignClusterAdvice = "keep one cluster, usually the original, because a new, restored or recovered one lacks its changes. " +
	"If its majority is lost for good, run sluice cluster recover on one of its voters. " +
	"Stop the nodes of the others, move the folder registry out of their --data, and start them again"

// warnOfForeignClusters warns once a minute while nodes in Config.Join, or nodes that have this one in
// theirs, belong to another cluster. It returns when ctx is done.
func (d *discovery) warnOfForeignClusters(ctx context.Context) {
	for delay := d.warnAfter; retry.Sleep(ctx, delay) == nil; delay = warnRepeatFactor * d.warnAfter {
		local := d.greeting()
		if local.Cluster == "" {
			continue // discoverCluster warns
		}
		addresses, _ := d.joinAddresses(ctx) // a name without an address has no cluster
		addresses = sampleAddresses(addresses, maxGreetedMembers)
		if address := d.foreignAddress.Swap(nil); address != nil {
			addresses = append(addresses, *address)
		}
		foreign := slices.DeleteFunc(d.probe(ctx, addresses), func(g greeting) bool { return g.Cluster == local.Cluster })
		if others := describeClusters(foreign); len(others) > 0 {
			d.log.Warn("--join connects this node with another cluster", "this", describeClusters([]greeting{local})[0],
				"other", strings.Join(others, "; "), "do", foreignClusterAdvice)
		}
	}
}

// describeClusters returns a description of each cluster that the greetings name.
func describeClusters(seen []greeting) (list []string) {
	clusters := map[string][]greeting{}
	for _, g := range seen {
		if g.Cluster != "" {
			clusters[g.Cluster] = append(clusters[g.Cluster], g)
		}
	}
	for id, greetings := range clusters {
		var nodes []string
		leader := "no leader"
		for _, g := range greetings {
			nodes = append(nodes, g.Node+" at "+g.Address)
			if g.Leader.Node != "" {
				leader = "leader " + g.Leader.Node
			}
		}
		list = append(list, fmt.Sprintf("%s (cluster %s, %s)", strings.Join(nodes, ", "), id, leader))
	}
	slices.Sort(list)
	return list
}
