package placement

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/gateway/internal/room/roomlog"
	"github.com/sluicemedia/sluice/internal/base/workset"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording"
)

const (
	sweepInterval = time.Second
	// ownerIdleTimeout is how long an inactive room keeps its owner.
	ownerIdleTimeout = time.Minute
	// maxRelease limits the rooms that one registry write releases.
	maxRelease = 256

	// allRooms stands for every room in a work set. It is not a valid room name.
	allRooms = "*"
	// localRooms stands for the rooms that this node owns or has sessions in.
	localRooms = "/"
)

// OwnerConfig configures an Owner.
type OwnerConfig struct {
	Node       *node.Node
	RPC        *noderpc.RPC
	Placer     *Placer
	Edges      *Edges
	SFU        *sfu.Rooms
	Sessions   *session.Table
	RoomLog    *roomlog.Log
	Recordings *recording.Archive
	// IsStreaming reports whether a source, a destination or the HLS stream of the room runs here.
	// The last two outlast the publisher by the room's reconnect window.
	IsStreaming func(room string) bool
	Log         *slog.Logger
}

// Owner acts on the ownership that the registry records. It gives up the rooms that
// other nodes own, releases idle rooms, and moves rooms on request.
type Owner struct {
	node        *node.Node
	rpc         *noderpc.RPC
	placer      *Placer
	edges       *Edges
	sfu         *sfu.Rooms
	sessions    *session.Table
	roomLog     *roomlog.Log
	recordings  *recording.Archive
	isStreaming func(room string) bool
	log         *slog.Logger

	owned   *ownedRooms
	changed *workset.Set // rooms to reconcile

	mu             sync.Mutex               // guards the fields below
	moving         map[string]chan struct{} // by room; closed when its move has ended
	changedMembers []cluster.Member
	restarts       map[string]time.Time // when each member was last seen to restart

	// Only Run uses these.
	incarnations map[string]uint64 // the last known one of each member
	incarnation  uint64            // of this node at the last sweep
}

// NewOwner returns an Owner and registers its RPC handler.
func NewOwner(cfg OwnerConfig) *Owner {
	o := &Owner{
		node: cfg.Node, rpc: cfg.RPC, placer: cfg.Placer, edges: cfg.Edges, sfu: cfg.SFU, sessions: cfg.Sessions,
		roomLog: cfg.RoomLog, recordings: cfg.Recordings, isStreaming: cfg.IsStreaming, log: cfg.Log,
		owned: newOwnedRooms(), changed: workset.New(), incarnations: map[string]uint64{}, moving: map[string]chan struct{}{},
		restarts: map[string]time.Time{},
	}
	o.serveExpectations()
	noderpc.Handle(cfg.RPC, pathAdopt, func(ctx context.Context, r adoptRequest) (err error) {
		if !r.Moved { // otherwise the tentative recordings are those that came with the room
			err = o.recordings.Expect(ctx, r.Room)
		}
		return errors.Join(err, o.edges.adopt(ctx, r.Room, r.From))
	})
	return o
}

// Rooms returns the rooms that the registry assigns to this node, sorted by name.
func (o *Owner) Rooms() []cluster.Owner { return o.owned.list() }

// Reconcile claims rooms that have got local publishers without placement, or offers those to the
// rooms' owners. It does not block.
func (o *Owner) Reconcile(rooms []string) {
	for _, name := range rooms {
		o.changed.Add(name)
	}
}

// Collect is a metrics.Source.
func (o *Owner) Collect(out metrics.Sink) {
	metrics.Gauge(out, "sluice_cluster_rooms_owned", "Rooms that this node owns.", len(o.Rooms()))
}

// Apply receives a registry change. It does not block.
func (o *Owner) Apply(c cluster.Change) {
	switch c.Kind {
	case cluster.OwnerChanged:
		o.owned.update(*c.Owner, c.Owner.Node == o.node.ID)
		o.changed.Add(c.Owner.Room)
	case cluster.MemberChanged:
		o.mu.Lock()
		o.changedMembers = append(o.changedMembers, *c.Member)
		o.mu.Unlock()
		if c.Member.Node == o.node.ID {
			o.changed.Add(allRooms)
		} else {
			o.changed.Add(localRooms)
		}
	case cluster.Reloaded:
		o.changed.Add(allRooms)
	default:
	}
}

// Run acts on changes of owners and members until ctx is done.
func (o *Owner) Run(ctx context.Context) {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	watcher.Go(func() { o.watchTransfers(ctx) })
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	for {
		// Rooms first: a member's sessions must leave the logs before any room that
		// changed after the member is reconciled.
		rooms := o.changed.Take()
		o.removeLostSessions()
		o.expand(rooms)
		for name := range rooms {
			o.reconcile(ctx, name)
		}
		select {
		case <-ctx.Done():
			return
		case <-o.changed.Wake():
		case now := <-ticker.C:
			o.edges.sweep(now)
			o.releaseIdle(ctx, now)
			o.reannounceAfterRejoin()
		}
	}
}

// expand replaces allRooms and localRooms by the names that they stand for. The SFU has the
// created rooms of the whole cluster, so only the second is independent of its size.
func (o *Owner) expand(rooms map[string]struct{}) {
	if _, all := rooms[allRooms]; all {
		o.owned.replace(o.node.Registry.Owned())
		for _, info := range o.sfu.List() {
			rooms[info.Name] = struct{}{}
		}
	} else if _, local := rooms[localRooms]; local {
		for _, s := range o.sessions.List() {
			rooms[s.Labels().Room] = struct{}{}
		}
		for _, owner := range o.owned.list() {
			if _, err := o.sfu.Info(owner.Room); err == nil {
				rooms[owner.Room] = struct{}{}
			}
		}
	}
	delete(rooms, allRooms)
	delete(rooms, localRooms)
}

// reconcile adapts this node's part in a room to the room's current owner.
func (o *Owner) reconcile(ctx context.Context, name string) {
	owner, owned := o.node.Registry.Owner(name)
	switch {
	case !owned:
		o.reclaim(ctx, name)
	case owner.Node == o.node.ID:
		o.owned.confirm(name)
		o.edges.markOwned(name)
		if owner.Previous != "" && owner.Previous != o.node.ID && !o.node.Alive(owner.Previous) {
			o.reannounce(name) // the log was lost with the previous owner
		}
		if settings, registered := o.node.Registry.Room(name); registered {
			o.roomLog.Hub.SetSettings(name, room.SharedSettings(settings))
		}
	default:
		// Any local log is obsolete. Its subscribers reconnect and reach the owner's.
		o.roomLog.Hub.MoveOut(name)
		if _, isPulled := o.owned.transferred(owner); !isPulled {
			o.offerPublishers(ctx, owner)
		}
		o.edges.follow(name, owner.Node)
		if !o.node.Alive(owner.Previous) {
			o.reannounce(name) // the new log is empty
		}
	}
}

// reclaim claims an ownerless room that has local publishers. That happens after this
// node was wrongly declared dead.
func (o *Owner) reclaim(ctx context.Context, name string) {
	if len(room.Publishers(o.sessions, name)) == 0 || !o.placer.acceptsRooms() {
		return
	}
	if _, err := o.placer.Claim(ctx, name); err != nil && ctx.Err() == nil {
		o.log.Warn("room could not be reclaimed", "room", name, "err", err)
		o.retryLater(name)
	}
}

// retryLater reconciles a room again after a pause, because a call to a node that is down
// fails at once.
func (o *Owner) retryLater(name string) {
	time.AfterFunc(100*time.Millisecond, func() { o.changed.Add(name) })
}

// reannounce restores this node's sessions in a room's log. It leaves out publishers that offerPublishers
// may yet end: their publications would replace the live ones of the same name, and then stop.
func (o *Owner) reannounce(name string) {
	info, _ := o.sfu.Info(name) // a room that has just ended has no publications
	sessions := o.sessions.List()
	if o.wasTakenOver(name) {
		info.Publications = nil
		sessions = slices.DeleteFunc(sessions, func(s *session.Session) bool {
			return s.Labels().Room != name || s.Info().Role == session.RolePublisher
		})
	}
	o.roomLog.Reannounce(name, sessions, info.Publications)
}

// removeLostSessions removes the sessions of dead or restarted members from the local logs.
func (o *Owner) removeLostSessions() {
	o.mu.Lock()
	members := o.changedMembers
	o.changedMembers = nil
	o.mu.Unlock()
	for _, m := range members {
		previous, known := o.incarnations[m.Node]
		o.incarnations[m.Node] = m.Incarnation
		if known && previous != m.Incarnation {
			o.mu.Lock()
			o.restarts[m.Node] = time.Now()
			o.mu.Unlock()
		}
		o.roomLog.NoteMember(m.Node, m.Incarnation, m.State == cluster.Dead)
	}
}

// reannounceAfterRejoin restores this node's sessions in remote logs after it was wrongly
// declared dead.
func (o *Owner) reannounceAfterRejoin() {
	previous := o.incarnation
	o.incarnation = o.node.Registry.Self().Incarnation
	if previous == o.incarnation || previous == 0 {
		return
	}
	for _, info := range o.sfu.List() {
		if !o.node.Owns(info.Name) {
			o.reannounce(info.Name)
		}
	}
}

// releaseIdle gives up the rooms that have been inactive for ownerIdleTimeout.
func (o *Owner) releaseIdle(ctx context.Context, now time.Time) {
	var idle []cluster.Owner
	for _, owner := range o.owned.list() {
		if o.owned.observe(owner.Room, o.isActive(owner.Room), now) >= ownerIdleTimeout && len(idle) < maxRelease {
			idle = append(idle, owner)
		}
	}
	if len(idle) == 0 {
		return
	}
	released, err := o.node.Registry.Release(ctx, cluster.Request{}, idle...)
	if err != nil && !errors.Is(err, context.Canceled) {
		o.log.Warn("idle rooms could not be released", "err", err)
	}
	for _, name := range released {
		o.owned.forget(name)
	}
}

// isActive reports whether a room has sessions, event subscribers, edges, recordings, or running sources or outputs.
func (o *Owner) isActive(name string) bool {
	info, err := o.sfu.Info(name)
	return err == nil && (info.Live || info.Viewers > 0 || len(info.Publications) > 0) ||
		o.roomLog.Hub.Occupied(name) || o.edges.feedsOthers(name) || len(o.recordings.Running(name)) > 0 || o.isStreaming(name)
}
