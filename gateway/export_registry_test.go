package gateway

import "github.com/sluicemedia/sluice/cluster"

// OnRegistryChange calls f for each later change. While f blocks, the node applies no other.
func (g *Gateway) OnRegistryChange(f func(cluster.Change)) { g.node.Subscribe(f) }

// CatchingUp returns the number of requests that wait for this node's registry.
func (g *Gateway) CatchingUp() int { return g.node.CatchingUp() }

// Registry returns the node's replica of the registry.
func (g *Gateway) Registry() *cluster.Node { return g.node.Registry }
