package calls

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/calls/presence"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
)

// state is the content of a registry.
type state struct {
	entries map[string]cluster.Entry
	rooms   map[string]cluster.Room
}

func newState() state { return state{map[string]cluster.Entry{}, map[string]cluster.Room{}} }

func (s state) apply(c cluster.Change) {
	switch {
	case c.Kind == cluster.EntryDeleted:
		delete(s.entries, c.Entry.Key)
	case c.Entry != nil:
		s.entries[c.Entry.Key] = *c.Entry
	case c.Room != nil:
		s.rooms[c.Room.Name] = *c.Room
	default:
		delete(s.rooms, c.Before.Name)
	}
}

// simCluster runs services on a simulated log, in virtual time. Unlike a real registry, it
// lets a test delay each step of a write and kill a node between any two.
type simCluster struct {
	nodes    []*simNode
	occupied atomic.Bool // of every room
	away     sync.Map    // the identities that are absent even from an occupied room
	running  sync.WaitGroup

	mu       sync.Mutex // guards the fields below, and the state of the nodes
	random   *rand.Rand
	state    state
	log      []cluster.Change
	times    []time.Time // of the log's changes
	webhooks []events.Event
}

// simNode is a service with its replica of the log.
type simNode struct {
	*Service
	c    *simCluster
	kill context.CancelFunc
	ctx  context.Context // the node's lifetime

	applying sync.Mutex // orders the calls of Apply
	applied  int
	state    state
}

// startCluster starts three nodes. Call it inside a synctest bubble.
func startCluster(t *testing.T, seed uint64, canPush bool) *simCluster {
	t.Helper()
	c := &simCluster{random: rand.New(rand.NewPCG(seed, 1)), state: newState()}
	for i := range 3 {
		ctx, kill := context.WithCancel(t.Context())
		n := &simNode{c: c, state: newState(), ctx: ctx, kill: kill}
		n.Service = New(Config{
			Node: strconv.Itoa(i), Registry: n, Presence: presence.NewHub(), CanPush: canPush, Log: slog.New(slog.DiscardHandler),
			IsAbsent: func(_, identity string) bool {
				_, away := c.away.Load(identity)
				return away || !c.occupied.Load()
			},
			Webhook: func(e events.Event) {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.webhooks = append(c.webhooks, e)
			},
		})
		c.nodes = append(c.nodes, n)
		c.running.Go(func() { n.Run(n.ctx) })
	}
	t.Cleanup(c.running.Wait)
	return c
}

// delay waits for up to limit, and returns an error if the node has died.
func (n *simNode) delay(limit time.Duration) error {
	n.c.mu.Lock()
	d := time.Duration(n.c.random.Int64N(int64(limit)))
	n.c.mu.Unlock()
	time.Sleep(d)
	if n.ctx.Err() != nil {
		return cluster.ErrNoLeader
	}
	return nil
}

func (n *simNode) catchUp() {
	n.applying.Lock()
	defer n.applying.Unlock()
	n.c.mu.Lock()
	changes := n.c.log[n.applied:]
	n.applied = len(n.c.log)
	for _, change := range changes { // the real registry also applies a batch before it notifies
		n.state.apply(change)
	}
	n.c.mu.Unlock()
	for _, change := range changes {
		n.Apply(change)
	}
}

func (n *simNode) Sync(context.Context) error {
	err := n.delay(10 * time.Millisecond)
	if err == nil {
		n.catchUp()
	}
	return err
}

// write commits the change that decide returns. A node that dies afterwards does not learn of it.
func (n *simNode) write(ctx context.Context, decide func(s state, revision uint64) (cluster.Change, error)) error {
	if err := n.delay(20 * time.Millisecond); err != nil {
		return err
	}
	c := n.c
	c.mu.Lock()
	change, refusal := decide(c.state, uint64(len(c.log))+1)
	if refusal == nil {
		c.state.apply(change)
		c.log, c.times = append(c.log, change), append(c.times, time.Now())
		for _, follower := range c.nodes {
			c.running.Go(func() {
				if follower.delay(100*time.Millisecond) == nil {
					follower.catchUp()
				}
			})
		}
	}
	c.mu.Unlock()
	if err := n.Sync(ctx); err != nil {
		return err
	}
	return refusal
}

func (n *simNode) PutEntry(ctx context.Context, _ cluster.Request, e cluster.Entry) (cluster.Entry, error) {
	err := n.write(ctx, func(s state, revision uint64) (cluster.Change, error) {
		if e.Revision != 0 && e.Revision != s.entries[e.Key].Revision {
			return cluster.Change{}, cluster.ErrConflict
		}
		e.Revision = revision
		return cluster.Change{Kind: cluster.EntryPut, Entry: &e}, nil
	})
	return e, err
}

func (n *simNode) DeleteEntry(ctx context.Context, _ cluster.Request, _, key string) error {
	return n.write(ctx, func(s state, _ uint64) (cluster.Change, error) {
		e, found := s.entries[key]
		if !found || !time.Now().Before(e.Expires) {
			return cluster.Change{}, cluster.ErrNotFound
		}
		return cluster.Change{Kind: cluster.EntryDeleted, Entry: &e}, nil
	})
}

func (n *simNode) CreateRoom(ctx context.Context, _ cluster.Request, room cluster.Room) (cluster.Room, error) {
	err := n.write(ctx, func(s state, revision uint64) (cluster.Change, error) {
		if _, exists := s.rooms[room.Name]; exists {
			return cluster.Change{}, cluster.ErrExists
		}
		room.Revision = revision
		return cluster.Change{Kind: cluster.RoomCreated, Room: &room}, nil
	})
	return room, err
}

func (n *simNode) UpdateRoom(ctx context.Context, _ cluster.Request, room cluster.Room, ifRevision uint64) (cluster.Room, error) {
	err := n.write(ctx, func(s state, revision uint64) (cluster.Change, error) {
		if s.rooms[room.Name].Revision != ifRevision {
			return cluster.Change{}, cluster.ErrConflict
		}
		room.Revision = revision
		return cluster.Change{Kind: cluster.RoomUpdated, Room: &room}, nil
	})
	return room, err
}

// ChangeRoom only deletes, which is all that calls use it for.
func (n *simNode) ChangeRoom(ctx context.Context, _ cluster.Request, before cluster.Room, _ *cluster.Room, _ []cluster.Entry) (cluster.Room, error) {
	name := before.Name
	return before, n.write(ctx, func(s state, _ uint64) (cluster.Change, error) {
		room, exists := s.rooms[name]
		if !exists {
			return cluster.Change{}, cluster.ErrNotFound
		}
		return cluster.Change{Kind: cluster.RoomDeleted, Before: &room}, nil
	})
}

func (n *simNode) Entry(_, key string) (cluster.Entry, bool) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	e, found := n.state.entries[key]
	return e, found
}

func (n *simNode) Entries(_, _, _ string, _ int) []cluster.Entry {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return slices.Collect(maps.Values(n.state.entries))
}

func (n *simNode) Room(name string) (cluster.Room, bool) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	room, found := n.state.rooms[name]
	return room, found
}

func (n *simNode) Rooms(string, int) []cluster.Room {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return slices.Collect(maps.Values(n.state.rooms))
}

// call places a call that no webhook restricts.
func (n *simNode) call(from string, to ...string) (Call, error) {
	return n.Place(n.ctx, Request{From: from, To: to, Authorize: func(context.Context, []string) error { return nil }})
}
