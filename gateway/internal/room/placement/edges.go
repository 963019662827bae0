package placement

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/relay"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	// edgeIdleTimeout is how long an unused room is still pulled.
	edgeIdleTimeout = 10 * time.Second
	// pullTimeout limits the wait for the first media of a pulled room.
	pullTimeout = 5 * time.Second
	// ownerCheckInterval is how often that wait checks who owns the room.
	ownerCheckInterval = 100 * time.Millisecond

	pathEdge = "/node/edge" // returns a node's EdgeStatus for a room
)

// Edges holds the rooms that this node pulls from other nodes: those with viewers
// here, and those that it owns while their publishers are still on the previous owner.
type Edges struct {
	node  *node.Node
	rpc   *noderpc.RPC
	rooms *sfu.Rooms
	relay *relay.Relay
	log   *slog.Logger

	mu     sync.Mutex // guards the fields below and each edge; locked before any lock of relay
	closed bool
	edges  map[string]*edge
}

// edge is one pulled room.
type edge struct {
	pull      *relay.Pull
	idleSince time.Time // zero while it is in use
	// owned means that this node owns the room or is about to. The room is then pulled
	// for as long as the previous owner has publishers of it.
	owned   bool
	adopted time.Time // when this node was told that it is the next owner

	overflowed time.Time // see expectOverflow
}

func (x *edge) setOwned(owned bool) {
	x.owned = owned
	x.pull.Continuous(owned)
}

// NewEdges returns an Edges and registers its RPC handler.
func NewEdges(n *node.Node, rpc *noderpc.RPC, rooms *sfu.Rooms, r *relay.Relay, log *slog.Logger) *Edges {
	e := &Edges{node: n, rpc: rpc, rooms: rooms, relay: r, log: log, edges: make(map[string]*edge)}
	rpc.HandleQuery(pathEdge, func(_ context.Context, q url.Values) (any, error) { return e.status(q.Get("room")), nil })
	return e
}

// Rooms returns the names of the pulled rooms, in no order.
func (e *Edges) Rooms() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Collect(maps.Keys(e.edges))
}

// ensure pulls a room from its owner and waits until its live publications have
// arrived, for a viewer of the given one. It returns sfu.ErrNotLive if the room has no owner.
func (e *Edges) ensure(ctx context.Context, room, publication string) error {
	owner, owned := e.node.Registry.Owner(room)
	switch {
	case !owned:
		return sfu.ErrNotLive
	case owner.Node == e.node.ID:
		return nil
	}
	x := e.open(room, owner.Node)
	if x == nil {
		return sfu.ErrClosed
	}
	// If the owner has died and this node succeeds it, the pull never becomes ready.
	for deadline := time.Now().Add(pullTimeout); ; {
		step, cancel := context.WithTimeout(ctx, ownerCheckInterval)
		err := x.wait(step)
		waiting := step.Err() != nil && ctx.Err() == nil && time.Now().Before(deadline)
		cancel()
		owner, owned = e.node.Registry.Owner(room)
		switch {
		case err == nil:
			x.pull.Prepare(ctx, publication)
			return nil
		case owned && owner.Node == e.node.ID:
			return nil
		case !waiting:
			return err
		}
	}
}

func (x *edge) wait(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	err := x.pull.Ready(ctx)
	if errors.Is(err, relay.ErrGone) || errors.Is(err, relay.ErrLoop) {
		return errors.Join(sfu.ErrNotLive, err)
	}
	return err
}

// open returns the edge of a room, pulling from source. It returns nil after Close.
func (e *Edges) open(room, source string) *edge {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return nil
	}
	x := e.edges[room]
	if x != nil && errors.Is(x.pull.State().Err, relay.ErrGone) { // an earlier room of the same name
		go x.pull.Close() // relay.Close waits for it
		x = nil
	}
	if x == nil {
		x = &edge{pull: e.relay.Pull(room, e.node.Registry.Dial, source)}
		e.edges[room] = x
	}
	x.idleSince = time.Time{}
	x.pull.From(source)
	return x
}

// adopt prepares this node to own a room: it pulls all of the room's live
// publications, with their keyframes.
func (e *Edges) adopt(ctx context.Context, room, source string) error {
	x := e.open(room, source)
	if x == nil {
		return sfu.ErrClosed
	}
	x.pull.Eager(true)
	e.mu.Lock()
	x.setOwned(true)
	x.adopted = time.Now()
	e.mu.Unlock()
	if err := x.wait(ctx); err != nil && !errors.Is(err, sfu.ErrNotLive) {
		return err
	}
	return nil
}

// markOwned records that this node owns a room. Its remote publishers are still pulled.
func (e *Edges) markOwned(room string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if x := e.edges[room]; x != nil {
		x.setOwned(true)
		x.pull.Eager(false)
	}
}

// follow pulls a room from its new owner, if it is pulled already or has viewers here.
func (e *Edges) follow(room, owner string) {
	e.mu.Lock()
	x := e.edges[room]
	if x != nil {
		x.setOwned(false)
		x.pull.From(owner)
	}
	e.mu.Unlock()
	if info, err := e.rooms.Info(room); x == nil && err == nil && info.Viewers > 0 {
		e.open(room, owner)
	}
}

// sweep closes the edges that have been unused for edgeIdleTimeout.
func (e *Edges) sweep(now time.Time) {
	var expired []*edge
	e.mu.Lock()
	for room, x := range e.edges {
		if x.owned && now.Sub(x.adopted) >= edgeIdleTimeout {
			if _, remote := e.node.RemoteOwner(room); remote { // the move did not happen
				x.setOwned(false)
				x.pull.Eager(false)
			}
		}
		switch {
		case e.inUse(room, x):
			x.idleSince = time.Time{}
		case x.idleSince.IsZero():
			x.idleSince = now
		case now.Sub(x.idleSince) >= edgeIdleTimeout:
			delete(e.edges, room)
			expired = append(expired, x)
		}
	}
	e.mu.Unlock()
	for _, x := range expired {
		x.pull.Close()
	}
}

// inUse reports whether a room has viewers here or downstream or, if this node owns it,
// whether it has remote publishers. The caller holds e.mu.
func (e *Edges) inUse(room string, x *edge) bool {
	if x.owned {
		return len(x.pull.State().Publications) > 0
	}
	info, err := e.rooms.Info(room)
	return err == nil && info.Viewers > 0 || e.feedsOthers(room)
}

// feedsOthers reports whether another node pulls the room from this one.
func (e *Edges) feedsOthers(room string) bool { return e.relay.Feeds(room) > 0 }

// Close closes all edges and the relay.
func (e *Edges) Close() error {
	e.mu.Lock()
	edges := e.edges
	e.closed, e.edges = true, nil
	e.mu.Unlock()
	for _, x := range edges {
		x.pull.Close()
	}
	return e.relay.Close()
}

// Serve lets other nodes pull rooms from this one, until ctx is done.
func (e *Edges) Serve(ctx context.Context) {
	listener := e.node.Registry.Media()
	if listener == nil {
		return
	}
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		conn, err := listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed) || ctx.Err() != nil:
			if conn != nil {
				_ = conn.Close()
			}
			return
		case err != nil:
			e.log.Warn("relay connection was not accepted", "err", err)
			continue
		}
		wg.Go(func() {
			if err := e.relay.Serve(ctx, conn, link.FromConn(conn)); err != nil && ctx.Err() == nil {
				e.log.Debug("room no longer relayed", "err", err)
			}
		})
	}
}

// EdgeStatus describes how a node pulls a room, in the JSON of the API.
type EdgeStatus struct {
	Node   string   `json:"node"`
	Region string   `json:"region,omitempty"`
	From   []string `json:"from"` // the nodes that it pulls from
	Active bool     `json:"active"`
	Depth  int      `json:"depth"` // its distance from the publishers, in nodes
}

func (e *Edges) status(room string) EdgeStatus {
	status := EdgeStatus{Node: e.node.ID, Region: e.node.Region, From: []string{}}
	e.mu.Lock()
	defer e.mu.Unlock()
	x := e.edges[room]
	if x == nil {
		return status
	}
	status.Active = true
	state := x.pull.State()
	for _, s := range state.Sources {
		status.From = append(status.From, s.Node)
	}
	for _, pub := range state.Publications {
		status.Depth = max(status.Depth, len(pub.Path))
	}
	return status
}

// List returns the nodes that pull a room, sorted by ID, and those that did not respond.
func (e *Edges) List(ctx context.Context, room string) (edges []EdgeStatus, unreachable []string) {
	byNode, unreachable := noderpc.Gather[EdgeStatus](ctx, e.rpc, pathEdge, url.Values{"room": {room}})
	byNode[e.node.ID] = e.status(room)
	for _, status := range byNode {
		if status.Active {
			edges = append(edges, status)
		}
	}
	slices.SortFunc(edges, func(a, b EdgeStatus) int { return strings.Compare(a.Node, b.Node) })
	return edges, unreachable
}
