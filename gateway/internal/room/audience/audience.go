// Package audience counts the HLS viewers of rooms, who have no session, and tells the
// listeners of a room how many watch it by any protocol.
//
// There are two lower bounds, of which the larger counts. One is the number of players that
// send reports. Each reports to one node, so the nodes' numbers add up. The other is the
// number of addresses that reload playlists. A load balancer may show an address to every
// node, so only the highest of those numbers counts.
//
// A room's owner combines the numbers. Other nodes send it theirs, and get the total in response.
package audience

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	pathAudience = "/node/audience" // replaces a node's counts, and returns the totals

	audienceChanged events.Type = "audience.changed"

	interval     = 2 * time.Second
	peerLife     = 3 * interval
	addressLife  = 15 * time.Second // exceeds the longest target duration
	maxAddresses = 50_000           // on a node; a room gets no more than remain free
)

// Of returns the number of a room's viewers of all protocols and nodes. HLS viewers count
// only while it is live, because anyone can claim to be one.
func Of(info sfu.RoomInfo) int {
	n := info.ClusterViewers()
	if info.Live {
		n += info.HLSViewers
	}
	return n
}

// Config configures a Counter.
type Config struct {
	Node *node.Node
	RPC  *noderpc.RPC
	SFU  *sfu.Rooms
	Hub  *events.Hub
	// Players returns, by room, the number of HLS players that report to this node.
	Players func() map[string]int
	// Relayed returns the rooms that this node pulls from others.
	Relayed func() []string
	Log     *slog.Logger
}

// count is what a node knows of a room's HLS viewers.
type count struct{ Players, Addresses int }

// nodeCounts is a wire format.
type nodeCounts struct {
	Node     string
	Rooms    map[string]count
	received time.Time
}

// Counter keeps sfu.RoomInfo.HLSViewers up to date on the nodes that have a room's media.
// It is safe for concurrent use.
type Counter struct {
	cfg  Config
	wake chan struct{}

	// Only Run uses this.
	announced map[string]bool // the rooms with listeners, and whether they have got a figure

	mu           sync.Mutex // guards the fields below
	addresses    map[string]map[netip.Addr]time.Time
	addressCount int
	totals       map[string]count      // only Run changes it
	peers        map[string]nodeCounts // their counts of this node's rooms
	owners       map[string]nodeCounts // their totals of their rooms
	observed     map[string]struct{}   // rooms that have had listeners since the last count
}

// New returns a Counter and registers its RPC handler. The caller runs it.
func New(cfg Config) *Counter {
	c := &Counter{
		cfg: cfg, wake: make(chan struct{}, 1), announced: map[string]bool{}, owners: map[string]nodeCounts{},
		addresses: map[string]map[netip.Addr]time.Time{}, peers: map[string]nodeCounts{}, observed: map[string]struct{}{},
	}
	noderpc.HandleStream(cfg.RPC, pathAudience, c.receive)
	cfg.Hub.Observe(c.observe)
	return c
}

// Wake makes an idle Counter count again. Call it when Config.Players may have grown.
func (c *Counter) Wake() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// AddAddress counts a client that has loaded a media playlist of a room.
func (c *Counter) AddAddress(room string, address netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.addresses[room][address]; !known {
		if len(c.addresses[room]) >= maxAddresses-c.addressCount {
			return
		}
		if c.addresses[room] == nil {
			c.addresses[room] = map[netip.Addr]time.Time{}
		}
		c.addressCount++
		c.Wake()
	}
	c.addresses[room][address] = time.Now()
}

func (c *Counter) observe(room string) {
	if c.cfg.Hub.HasTransientListeners(room) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.observed[room] = struct{}{}
		c.Wake()
	}
}

// receive takes another node's counts of this node's rooms, and responds with their totals.
func (c *Counter) receive(_ context.Context, counts nodeCounts, respond func(map[string]count) error) error {
	totals := map[string]count{}
	c.mu.Lock()
	for room := range counts.Rooms {
		if total := c.totals[room]; total != (count{}) {
			totals[room] = total
		}
	}
	counts.received = time.Now()
	c.peers[counts.Node] = counts
	c.mu.Unlock()
	c.Wake()
	return respond(totals)
}

// Run counts until ctx is done. On a single node, it sets no timer while there are neither HLS
// viewers nor listeners.
func (c *Counter) Run(ctx context.Context) {
	var calls sync.WaitGroup // each ends within an interval
	defer calls.Wait()
	var poll <-chan time.Time // nothing announces a relayed room
	if c.cfg.Node.Clustered() {
		poll = time.Tick(interval)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.wake:
		case <-poll:
			if len(c.cfg.Relayed()) == 0 {
				continue
			}
		}
		local := c.countLocal()
		for owner, rooms := range c.byOwner(local) {
			calls.Go(func() { c.exchange(ctx, owner, rooms) })
		}
		c.updateTotals(local)
		c.announce()
		if len(c.totals)+len(c.announced) > 0 {
			c.Wake()
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}
	}
}

// byOwner groups the counts of other nodes' rooms. It includes every relayed room, whose
// viewers are told the total.
func (c *Counter) byOwner(local map[string]count) map[string]map[string]count {
	groups := map[string]map[string]count{}
	for _, room := range slices.AppendSeq(c.cfg.Relayed(), maps.Keys(local)) {
		if owner, remote := c.cfg.Node.RemoteOwner(room); remote {
			if groups[owner] == nil {
				groups[owner] = map[string]count{}
			}
			groups[owner][room] = local[room]
		}
	}
	return groups
}

// exchange sends counts to the owner of their rooms, and keeps its totals.
func (c *Counter) exchange(ctx context.Context, owner string, rooms map[string]count) {
	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	err := noderpc.Stream(ctx, c.cfg.RPC, owner, pathAudience, nodeCounts{Node: c.cfg.Node.ID, Rooms: rooms}, func(totals map[string]count) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.owners[owner] = nodeCounts{Rooms: totals, received: time.Now()}
	})
	if err != nil {
		c.cfg.Log.Debug("a node did not get the numbers of HLS viewers", "node", owner, "err", err)
	}
}

// countLocal returns this node's counts, and forgets the addresses that have stopped.
func (c *Counter) countLocal() map[string]count {
	local := map[string]count{}
	for room, players := range c.cfg.Players() {
		local[room] = count{Players: players}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	oldest := time.Now().Add(-addressLife)
	c.addressCount = 0
	for room, seen := range c.addresses {
		maps.DeleteFunc(seen, func(_ netip.Addr, last time.Time) bool { return last.Before(oldest) })
		if len(seen) == 0 {
			delete(c.addresses, room)
			continue
		}
		c.addressCount += len(seen)
		local[room] = count{local[room].Players, len(seen)}
	}
	return local
}

// updateTotals combines the counts of all nodes, and gives the results to the SFU.
func (c *Counter) updateTotals(local map[string]count) {
	totals := maps.Clone(local)
	c.mu.Lock()
	isExpired := func(_ string, p nodeCounts) bool { return time.Since(p.received) > peerLife }
	maps.DeleteFunc(c.peers, isExpired)
	maps.DeleteFunc(c.owners, isExpired)
	for _, peer := range c.peers {
		for room, n := range peer.Rooms {
			totals[room] = count{totals[room].Players + n.Players, max(totals[room].Addresses, n.Addresses)}
		}
	}
	// After a move, the former owner's total applies until it expires. The other nodes have
	// reported to the new owner by then.
	for _, owner := range c.owners {
		maps.Copy(totals, owner.Rooms)
	}
	before := c.totals
	c.totals = totals
	c.mu.Unlock()
	for room := range before {
		if _, watched := totals[room]; !watched {
			c.cfg.SFU.SetHLSViewers(room, 0)
		}
	}
	for room, n := range totals {
		c.cfg.SFU.SetHLSViewers(room, max(n.Players, n.Addresses))
	}
}

// announce notifies the listeners of each room that has had an audience. The hub drops repetitions.
func (c *Counter) announce() {
	c.mu.Lock()
	for room := range c.observed {
		if !c.announced[room] {
			c.announced[room] = false
		}
	}
	clear(c.observed)
	c.mu.Unlock()
	for room, sent := range c.announced {
		n := 0 // without listeners, this clears the figure that the hub keeps
		if c.cfg.Hub.HasTransientListeners(room) {
			info, _ := c.cfg.SFU.Info(room) // a room without media has no audience
			n = Of(info)
			c.announced[room] = sent || n > 0
		} else {
			delete(c.announced, room)
		}
		if sent || n > 0 {
			notice := events.Notice{Type: audienceChanged, Data: map[string]int{"audience": n}, Field: "audience", Value: n}
			_ = c.cfg.Hub.Notify(room, notice) // numbers always encode
		}
	}
}
