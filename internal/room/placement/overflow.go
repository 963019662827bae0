package placement

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

// A node whose link is full asks the others in turn to take a viewer. Load reports would come
// too late for a burst of joins, and whether a viewer fits depends on its stream.

const (
	pathOverflow     = "/node/overflow"      // asks a node to take a viewer
	pathReserveRelay = "/node/reserve-relay" // asks the owner for room on its link

	// overflowTimeout limits the search, so that the offer has time left to be passed on.
	overflowTimeout = 2 * time.Second
	// overflowHops is the number of hops after which an offer cannot be passed on.
	overflowHops = 2
	// declineMemory is how long at most a node that has declined is not asked again.
	declineMemory = 2 * time.Second
)

var errDeclined = errors.New("placement: no room for the viewer")

// overflowRequest is the request of both calls.
type overflowRequest struct {
	Room, Publication string
	Node              string // that should take the viewer
	Rate              int64  // bit/s
}

// overflow returns the node for a viewer that would be served here: another one if the link is
// too full, and if one has room. The owner keeps a part of its link for feeding those nodes.
func (p *Placer) overflow(ctx context.Context, o Offer) string {
	if o.Rate == nil || o.Hops >= overflowHops || p.relayMode == "never" {
		return p.node.ID
	}
	rate := o.Rate()
	if rate == 0 || !p.link.IsNearlyFull(rate) || !p.node.Owns(o.Room) && p.link.Fits(rate) {
		return p.node.ID
	}
	search, cancel := context.WithTimeout(ctx, overflowTimeout)
	defer cancel()
	for _, nodes := range [][]cluster.Member{p.Nearest(), p.Candidates()} {
		nodes = slices.DeleteFunc(nodes, func(m cluster.Member) bool { return p.declined.has(o.Room, m.Node) })
		slices.SortFunc(nodes, byHash(o.Room)) // a room fills one node after the other, because each takes a copy
		for _, m := range nodes {
			if search.Err() != nil || p.declined.has(o.Room, m.Node) {
				continue
			}
			request := overflowRequest{Room: o.Room, Publication: o.Publication, Node: m.Node, Rate: rate}
			if p.Ping(search, m.Node) == nil && p.rpc.Call(search, m.Node, pathOverflow, request) == nil {
				return m.Node
			}
			if ctx.Err() == nil {
				p.declined.add(o.Room, m.Node)
			}
		}
	}
	return p.node.ID
}

// acceptOverflow prepares this node for another's viewer, or returns an error.
func (p *Placer) acceptOverflow(ctx context.Context, r overflowRequest) error {
	owner, owned := p.node.Registry.Owner(r.Room)
	switch settings, _ := p.node.Registry.Room(r.Room); {
	case !owned || !p.acceptsRooms() || p.node.Load().Full || !p.link.Fits(r.Rate):
		return errDeclined
	case owner.Node == p.node.ID:
		return nil
	case p.relayMode == "never" || settings.Locked && !p.isRemote(owner.Node):
		return errDeclined
	case !p.edges.status(r.Room).Active:
		if err := p.rpc.Call(ctx, owner.Node, pathReserveRelay, r); err != nil {
			return err
		}
	}
	if err := p.pull(ctx, Offer{Room: r.Room, Publication: r.Publication}, owner.Node); err != nil {
		return err
	}
	p.edges.expectOverflow(r.Room)
	return nil
}

func (p *Placer) reserveRelay(_ context.Context, r overflowRequest) error {
	if !p.link.ReserveRelay(r.Room, r.Node, r.Rate) {
		return errDeclined
	}
	return nil
}

// expectOverflow records that this node has agreed to take a viewer of a pulled room.
func (e *Edges) expectOverflow(room string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if x := e.edges[room]; x != nil {
		x.overflowed = time.Now()
	}
}

// takesOverflow reports whether the viewers of a room should not be sent to its owner.
func (e *Edges) takesOverflow(room string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	x := e.edges[room]
	return x != nil && time.Since(x.overflowed) < edgeIdleTimeout
}

// declines holds the nodes that have recently declined a room's viewer. The zero value is empty.
type declines struct {
	mu    sync.Mutex // guards the fields below
	since time.Time
	set   map[[2]string]bool
}

func (d *declines) add(room, node string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.since) >= declineMemory {
		d.since, d.set = time.Now(), map[[2]string]bool{}
	}
	d.set[[2]string{room, node}] = true
}

func (d *declines) has(room, node string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.since) < declineMemory && d.set[[2]string{room, node}]
}
