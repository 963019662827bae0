// Package placement decides which node serves a room or a session, and moves rooms
// between nodes.
//
// Each active room has one owner, recorded in the registry. Publishers connect to the
// owner. So do viewers, until the owner is nearly full; then the node that received the
// offer pulls the room and serves them as an edge. A node in another region than the
// owner's always does.
//
// Placer chooses nodes, Owner acts on changes of ownership, Edges holds the pulled
// rooms, and Admission refuses offers when this node is overloaded. All are safe for
// concurrent use. The caller runs Owner.Run, Edges.Serve and Admission.Run.
package placement

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/uplink"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// OfferTimeout is how long an offer waits for a failed owner to be replaced, or for
	// an election. OBS gives up after 8 seconds.
	OfferTimeout = 3 * time.Second

	// busyLoad is the load from which a node places new rooms on other nodes.
	busyLoad = 0.7
	// fullLoad is the owner's load from which viewers are served by edges.
	fullLoad = 0.8

	pathPing    = "/node/ping"
	pingTimeout = 400 * time.Millisecond
	// remotePingTimeout allows for a new connection to another region: three round trips.
	remotePingTimeout = 1200 * time.Millisecond
)

// Placer chooses the node for an offer or a room. It does not depend on the protocol
// that delivered the offer.
type Placer struct {
	node      *node.Node
	rpc       *noderpc.RPC
	edges     *Edges
	link      *uplink.Link
	declined  declines
	relayMode string
	log       *slog.Logger
}

// NewPlacer returns a Placer and registers its RPC handlers. relayMode says when this
// node serves the viewers of another node's room: "always", "never", or by default
// when that node is nearly full or in another region.
func NewPlacer(n *node.Node, rpc *noderpc.RPC, edges *Edges, link *uplink.Link, relayMode string, log *slog.Logger) *Placer {
	noderpc.Handle(rpc, pathPing, func(context.Context, struct{}) error { return nil })
	p := &Placer{node: n, rpc: rpc, edges: edges, link: link, relayMode: relayMode, log: log}
	noderpc.Handle(rpc, pathOverflow, p.acceptOverflow)
	noderpc.Handle(rpc, pathReserveRelay, p.reserveRelay)
	return p
}

// Offer describes a session that needs a node.
type Offer struct {
	Room        string
	Viewer      bool
	Preview     bool     // the viewer needs the room's owner, which alone can leave it out of the counts
	Publication string   // "" for the program
	Regions     []string // where the client would like to be served, best first; unknown ones are skipped
	Group       string   // viewers with the same value, if not empty, should be on one node
	Hops        int      // the number of nodes that have passed it on
	// Rate returns the bit/s of a viewer, once the room is on this node. If it is nil, the
	// session is not sent elsewhere for a full link.
	Rate func() int64
}

// Place returns the node that should serve an offer now. It may give the room an
// owner, or pull the room to this node. After noderpc.ErrUnreachable a retry may succeed.
func (p *Placer) Place(ctx context.Context, o Offer) (node string, err error) {
	registry, self := p.node.Registry, p.node.ID
	owner, owned := registry.Owner(o.Room)
	if o.Hops > 0 && p.isUnexpected(o, owner.Node, owned) {
		if err := registry.Sync(ctx); err != nil {
			return "", err
		}
		owner, owned = registry.Owner(o.Room)
	} else if o.Viewer { // a publisher claims the room, which the leader decides
		owner, owned = p.node.FindOwner(ctx, o.Room)
	}
	settings, _ := registry.Room(o.Room)
	if !owned {
		if o.Viewer && !settings.Wait && !room.HasOnDemandSource(registry, o.Room) {
			return self, nil // which reports that the room is not live
		}
		owner.Node = ""
	}
	switch steered := cmp.Or(p.nodeOfGroup(o, owner.Node, settings.Locked), p.steer(o, owner.Node)); {
	case owned && o.Preview:
		return owner.Node, nil
	case steered != "":
		return steered, nil
	case owned && owner.Node == self:
		return p.overflow(ctx, o), nil
	// Only the owner of a locked room knows who is in it. Another region asks it.
	case owned && o.Viewer && p.shouldRelay(o.Room, owner.Node) && p.acceptsRooms() && (!settings.Locked || p.isRemote(owner.Node)):
		if err := p.pull(ctx, o, owner.Node); err != nil {
			p.log.Warn("room could not be relayed; sending the viewer to its owner", "room", o.Room, "node", owner.Node, "err", err)
			return owner.Node, nil
		}
		return p.overflow(ctx, o), nil
	case owned:
		return owner.Node, nil
	}
	if o.Hops == 0 {
		if node := p.leastLoaded(); node != self {
			return node, nil
		}
	}
	owner, err = p.Claim(ctx, o.Room)
	if errors.Is(err, cluster.ErrConflict) { // the chosen node is draining or dead
		err = errors.Join(noderpc.ErrUnreachable, err)
	}
	return owner.Node, err
}

// ServeHere pulls a room for a viewer that cannot be sent to the node that Place has chosen.
// After noderpc.ErrUnreachable a retry may succeed.
func (p *Placer) ServeHere(ctx context.Context, o Offer) error {
	if !p.acceptsRooms() {
		return problem.New("stopping")
	}
	owner, err := p.Claim(ctx, o.Room)
	if err != nil {
		return err
	}
	if err := p.pull(ctx, o, owner.Node); err != nil && !errors.Is(err, sfu.ErrNotLive) { // the room may let viewers wait
		return errors.Join(noderpc.ErrUnreachable, err)
	}
	return nil
}

// isUnexpected reports whether an offer that another node sent here suggests that one of
// the two has outdated state.
func (p *Placer) isUnexpected(o Offer, owner string, owned bool) bool {
	if !owned {
		return o.Viewer && p.node.Region != "" // a distant region learns of a new room later
	}
	return owner != p.node.ID && (!o.Viewer || !p.isRemote(owner) && !p.edges.takesOverflow(o.Room))
}

// shouldRelay reports whether this node should serve the viewers of the owner's room.
func (p *Placer) shouldRelay(room, owner string) bool {
	switch p.relayMode {
	case "always":
		return true
	case "never":
		return false
	default:
		return p.isRemote(owner) || p.isNearlyFull(owner) || p.edges.takesOverflow(room)
	}
}

func (p *Placer) isNearlyFull(node string) bool {
	load, known := p.node.Registry.Load(node)
	return known && (load.Full || load.CPU >= fullLoad)
}

// leastLoaded returns the node for a new room: this one unless it is busy, and
// otherwise a less loaded one. The room leaves the region only if no node there can take it.
func (p *Placer) leastLoaded() string {
	own := p.node.Load()
	available := p.acceptsRooms() && !own.Full && !p.link.IsNearlyFull(0)
	if available && own.CPU < busyLoad {
		return p.node.ID
	}
	candidates := p.nearest()
	if len(candidates) == 0 {
		return p.node.ID
	}
	best := betterOfTwo(candidates).Node
	if load, known := p.node.Registry.Load(best); available && (!known || load.CPU >= own.CPU || p.isRemote(best)) {
		return p.node.ID
	}
	return best
}

// Claim returns the owner of a room. A room without one goes to this node or, if this
// node accepts no rooms, to the least loaded of the nearest candidates.
func (p *Placer) Claim(ctx context.Context, room string) (cluster.Owner, error) {
	target := p.node.Registry.Self()
	if !p.node.Clustered() {
		return cluster.Owner{Room: room, Node: p.node.ID, Incarnation: target.Incarnation}, nil
	}
	if owner, owned := p.node.Registry.Owner(room); owned {
		return owner, nil
	}
	if !p.acceptsRooms() {
		candidates := p.nearest()
		if len(candidates) == 0 {
			return cluster.Owner{}, problem.New("stopping")
		}
		target = candidates[0]
	}
	return p.node.Registry.Claim(ctx, cluster.Request{}, room, target.Node, target.Incarnation)
}

// Assign gives an ownerless room that no client asks for to a node, if possible in the region
// of its last owner. The choice is random, because many rooms arrive before any load is reported.
func (p *Placer) Assign(ctx context.Context, room string) error {
	nodes := p.Candidates()
	if p.acceptsRooms() && (len(nodes) == 0 || !p.node.Load().Full) {
		nodes = append(nodes, p.node.Registry.Self())
	}
	if len(nodes) == 0 {
		return problem.New("stopping")
	}
	last, _ := p.node.Registry.Owner(room)
	region := p.node.RegionOf(cmp.Or(last.Node, last.Previous, p.node.ID))
	if near := slices.DeleteFunc(slices.Clone(nodes), func(m cluster.Member) bool { return p.node.RegionOf(m.Node) != region }); len(near) > 0 {
		nodes = near
	}
	target := nodes[rand.N(len(nodes))] //nolint:gosec // spreading needs no secure randomness
	_, err := p.node.Registry.Claim(ctx, cluster.Request{}, room, target.Node, target.Incarnation)
	return err
}

// acceptsRooms reports whether this node may get new rooms. It is false from the start
// of a drain, even before the registry records that.
func (p *Placer) acceptsRooms() bool {
	m, known := p.node.Member(p.node.ID)
	return known && m.State == cluster.Up && p.node.Accepting()
}

// Candidates returns the other nodes that accept rooms, the least loaded first.
func (p *Placer) Candidates() []cluster.Member {
	loads := map[string]cluster.Load{}
	candidates := slices.DeleteFunc(p.node.Peers(), func(m cluster.Member) bool {
		load, known := p.node.Registry.Load(m.Node)
		loads[m.Node] = load
		return !known || load.Full
	})
	slices.SortFunc(candidates, func(a, b cluster.Member) int {
		x, y := loads[a.Node], loads[b.Node]
		return cmp.Or(cmp.Compare(x.CPU, y.CPU), cmp.Compare(x.Rooms, y.Rooms), strings.Compare(a.Node, b.Node))
	})
	return candidates
}

// Ping returns noderpc.ErrUnreachable unless the node responds promptly.
func (p *Placer) Ping(ctx context.Context, node string) error {
	timeout := pingTimeout
	if p.isRemote(node) {
		timeout = remotePingTimeout
	}
	if err := p.rpc.CallWithin(ctx, timeout, node, pathPing, struct{}{}); err != nil {
		return errors.Join(noderpc.ErrUnreachable, err)
	}
	return nil
}
