package placement

import (
	"context"
	"errors"
	"maps"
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
	// declineMemory is how long a node that has declined is not asked again.
	declineMemory = 2 * time.Second
	// askTimeout is the part of the search that a node of this region may take.
	askTimeout = overflowTimeout / 2
	// stallMemory is declineMemory for a node that has not responded within askTimeout.
	stallMemory = 8 * time.Second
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
// A viewer of a group leaves the node of its budget only instead of being refused.
func (p *Placer) overflow(ctx context.Context, o Offer) string {
	if o.Rate == nil || o.Hops >= overflowHops || p.relayMode == "never" {
		return p.node.ID
	}
	rate := o.Rate()
	if rate == 0 || !p.link.IsNearlyFull(rate) || (o.Group != "" || !p.node.Owns(o.Room)) && p.link.Fits(rate) {
		return p.node.ID
	}
	search, cancel := context.WithTimeout(ctx, overflowTimeout)
	defer cancel()
	for _, nodes := range [][]cluster.Member{p.nearest(), p.Candidates()} {
		nodes = slices.DeleteFunc(nodes, func(m cluster.Member) bool { return p.declined.has(o.Room, m.Node) })
		slices.SortFunc(nodes, byHash(o.Room)) // a room fills one node after the other, because each takes a copy
		for _, m := range nodes {
			request := overflowRequest{Room: o.Room, Publication: o.Publication, Node: m.Node, Rate: rate}
			if p.declined.ask(search, request, p.isRemote(m.Node), p.offerOverflow) {
				return m.Node
			}
		}
	}
	return p.node.ID
}

func (p *Placer) offerOverflow(ctx context.Context, r overflowRequest) bool {
	return p.Ping(ctx, r.Node) == nil && p.rpc.Call(ctx, r.Node, pathOverflow, r) == nil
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
	mu    sync.Mutex // guards until
	until map[[2]string]time.Time
}

// ask reports whether a node accepts a request, and remembers if it does not.
func (d *declines) ask(search context.Context, r overflowRequest, remote bool, accepts func(context.Context, overflowRequest) bool) bool {
	if search.Err() != nil || d.has(r.Room, r.Node) {
		return false
	}
	start, timeout := time.Now(), askTimeout
	if remote { // connecting and pulling take several long round trips
		timeout = overflowTimeout
	}
	ctx, cancel := context.WithTimeout(search, timeout)
	defer cancel()
	switch {
	case accepts(ctx, r):
		return true
	case time.Since(start) >= askTimeout:
		d.add(r.Room, r.Node, stallMemory)
	case search.Err() == nil:
		d.add(r.Room, r.Node, declineMemory)
	}
	return false
}

func (d *declines) add(room, node string, memory time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.until == nil {
		d.until = map[[2]string]time.Time{}
	}
	now := time.Now()
	maps.DeleteFunc(d.until, func(_ [2]string, until time.Time) bool { return now.After(until) })
	d.until[[2]string{room, node}] = now.Add(memory)
}

func (d *declines) has(room, node string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Now().Before(d.until[[2]string{room, node}])
}
