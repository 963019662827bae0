package gateway

// RevisionOf returns the revision of a room in this node's copy of the registry.
func (g *Gateway) RevisionOf(room string) uint64 {
	r, _ := g.node.Registry.Room(room)
	return r.Revision
}
