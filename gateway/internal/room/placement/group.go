package placement

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"github.com/sluicemedia/sluice/cluster"
)

// nodeOfGroup returns the node for a viewer whose sessions share a bandwidth budget, or "" to
// place it like any other. A budget lives on one node, but a load balancer spreads the offers.
// So where edges serve the room, every node picks the same one by rendezvous hashing.
func (p *Placer) nodeOfGroup(o Offer, owner string, locked bool) string {
	if o.Group == "" || !o.Viewer || o.Hops > 0 || owner == "" || p.relayMode == "never" {
		return ""
	}
	// Unlike Candidates, this includes nodes whose load is not known here yet, since others may know it.
	nodes := slices.DeleteFunc(p.node.Peers(), func(m cluster.Member) bool {
		load, _ := p.node.Registry.Load(m.Node)
		return load.Full
	})
	if self, known := p.node.Member(p.node.ID); known && p.acceptsRooms() && !p.node.Load().Full {
		nodes = append(nodes, self)
	}
	for _, region := range append(slices.Clip(o.Regions), p.node.Region) {
		inRegion := slices.DeleteFunc(slices.Clone(nodes), func(m cluster.Member) bool { return m.Region != region })
		if region != "" && len(inRegion) > 0 {
			nodes = inRegion
			break
		}
	}
	if spare := p.withSpareCapacity(nodes); len(spare) > 0 {
		nodes = spare
	}
	switch hasOwner := slices.ContainsFunc(nodes, func(m cluster.Member) bool { return m.Node == owner }); {
	case len(nodes) == 0:
		return ""
	case hasOwner && (locked || p.relayMode != "always"):
		return p.unlessSelf(owner)
	}
	return p.unlessSelf(rendezvous(o.Group, nodes))
}

// unlessSelf returns node, or "" if that is this one, which may still have to pull the room.
func (p *Placer) unlessSelf(node string) string {
	if node == p.node.ID {
		return ""
	}
	return node
}

// rendezvous returns the node with the highest hash of key and its ID. The result changes only
// if that node goes or one with a higher hash comes.
func rendezvous(key string, nodes []cluster.Member) string {
	return slices.MaxFunc(nodes, byHash(key)).Node
}

// byHash orders nodes by the hash of key and their ID.
func byHash(key string) func(a, b cluster.Member) int {
	return func(a, b cluster.Member) int {
		x, y := sha256.Sum256([]byte(a.Node+" "+key)), sha256.Sum256([]byte(b.Node+" "+key))
		return bytes.Compare(x[:], y[:])
	}
}
