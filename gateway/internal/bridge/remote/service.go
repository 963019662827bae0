// Package remote manages the sources and destinations of rooms: the streams that a room's
// owner pulls from other servers, and pushes to them.
//
// Both are records in the registry. On the owner, a supervisor for each room decides which
// of them should run, and a task for each keeps it connected.
package remote

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ingest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/restream"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/gate"
	"github.com/sluicemedia/sluice/gateway/internal/room/placement"
	"github.com/sluicemedia/sluice/internal/base/workset"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// allRooms stands for every room in a work set. It is not a valid room name.
const allRooms = "*"

// Config configures a Service.
type Config struct {
	Node   *node.Node
	RPC    *noderpc.RPC
	Placer *placement.Placer
	Gate   *gate.Gate
	Rooms  *sfu.Rooms
	Pusher *restream.Pusher
	Dialer bridge.Dialer
	Key    *Key
	// DialAllow returns the entries of --dial-allow that are in effect, and the error of the last reload.
	DialAllow func() (entries []string, reloadErr error)
	// Ingest is ingest.Service.Pull.
	Ingest func(ctx context.Context, labels session.Labels, r bridge.Reader, report func(ingest.SourceStatus)) (ingest.SourceStatus, error)

	Reconcile func(room string)                          // room.Service.Reconcile
	Recorded  func(room string) (publications []string)  // record.Requests.Publications
	Publish   func(room string, t events.Type, data any) // roomlog.Log.Publish
	ProblemOf func(error) (problem.Type, string)         // api.ProblemOf
	Log       *slog.Logger
}

// Service stores sources and destinations, and runs those of this node's rooms. It is safe
// for concurrent use.
type Service struct {
	devices    devices
	cfg        Config
	changed    *workset.Set // rooms whose supervisor may have to start, reload or stop
	unowned    *workset.Set // rooms that may need an owner
	restricted atomic.Value // string: causeCutOff, causeDraining or ""; see watchNode
	failures   map[Kind]*atomic.Uint64
	places     places
	handovers  handovers
	running    sync.WaitGroup // the supervisors

	mu          sync.Mutex // guards the fields below
	supervisors map[string]*supervisor
	closed      bool
}

// New returns a Service and registers its RPC handlers. It connects nothing until Run.
func New(cfg Config) *Service {
	s := &Service{
		cfg: cfg, changed: workset.New(), unowned: workset.New(), supervisors: map[string]*supervisor{},
		failures: map[Kind]*atomic.Uint64{Source: {}, Destination: {}},
	}
	s.restricted.Store("")
	s.noteChange(allRooms)
	noderpc.Handle(cfg.RPC, pathRelease, s.serveRelease)
	cfg.RPC.HandleQuery(pathHandover, s.handovers.serve)
	return s
}

// Apply receives a registry change. It does not block.
func (s *Service) Apply(c cluster.Change) {
	switch item, _ := c.Item(); {
	case item.Kind == cluster.SourceItem, item.Kind == cluster.DestinationItem:
		s.noteChange(item.Room)
	case c.Kind == cluster.RoomUpdated:
		s.noteChange(c.Room.Name)
	case c.Kind == cluster.OwnerChanged:
		s.noteChange(c.Owner.Room)
	case c.Kind == cluster.MemberChanged, c.Kind == cluster.Reloaded:
		s.noteChange(allRooms)
	}
}

func (s *Service) noteChange(room string) {
	s.changed.Add(room)
	s.unowned.Add(room)
}

// Run supervises rooms and finds owners for them until ctx is done.
func (s *Service) Run(ctx context.Context) {
	select {
	case <-s.cfg.Node.Registry.Ready():
	case <-ctx.Done():
		return
	}
	var workers sync.WaitGroup
	defer workers.Wait()
	workers.Go(func() { s.watchNode(ctx) })
	workers.Go(func() { s.unowned.Run(ctx, func(room string) { s.findOwner(ctx, room) }) })
	s.changed.Run(ctx, func(room string) { s.follow(ctx, room) })
}

// follow makes a room's supervisor read the registry, or starts one if it is needed.
func (s *Service) follow(ctx context.Context, room string) {
	if room == allRooms {
		for _, r := range s.records("", Source, Destination) {
			s.changed.Add(r.id.Room)
		}
		for _, v := range s.allSupervisors() {
			signal(v.reload)
		}
		return
	}
	if v := s.supervisor(room); v != nil {
		signal(v.reload)
		return
	}
	if len(s.records(room, Source, Destination)) == 0 || !s.cfg.Node.Owns(room) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	v := newSupervisor(s, room, cancel)
	s.supervisors[room] = v
	s.running.Go(func() {
		defer cancel()
		v.run(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.supervisors, room)
		s.changed.Add(room) // it may have changed while the supervisor stopped
	})
}

// signal sends on a channel of capacity 1, unless a value is pending.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// supervisor returns the supervisor of a room, or nil.
func (s *Service) supervisor(room string) *supervisor {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.supervisors[room]
}

func (s *Service) allSupervisors() []*supervisor {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.supervisors))
}

// IsRunning reports whether this node runs a source or destination of the room, even one that fails.
// A destination runs until its reconnect window has passed.
func (s *Service) IsRunning(room string) bool {
	return slices.ContainsFunc(s.supervisor(room).list(), func(t *task) bool { return t.status().State != idle })
}

// IsPushed reports whether a room has an enabled destination.
func (s *Service) IsPushed(room string) bool {
	return slices.ContainsFunc(s.records(room, Destination), func(r record) bool { return !r.Disabled })
}

// Close closes all connections. Call it before the rooms close.
func (s *Service) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	for _, v := range s.allSupervisors() {
		v.cancel()
	}
	s.running.Wait()
	s.handovers.awaitFetches()
}

// Collect is a metrics.Source.
func (s *Service) Collect(out metrics.Sink) {
	none := map[string]int{idle: 0, connecting: 0, live: 0, retrying: 0}
	states := map[Kind]map[string]int{Source: none, Destination: maps.Clone(none)}
	for _, v := range s.allSupervisors() {
		for _, t := range v.list() {
			states[t.record.id.Kind][t.status().State]++
		}
	}
	metrics.GaugeBy(out, "sluice_sources", "Sources of the rooms that this node owns.", "state", states[Source])
	metrics.GaugeBy(out, "sluice_destinations", "Destinations of the rooms that this node owns.", "state", states[Destination])
	metrics.Counter(out, "sluice_source_failures_total", "Connections to sources that failed or were lost.", s.failures[Source].Load())
	metrics.Counter(out, "sluice_destination_failures_total", "Connections to destinations that failed or were lost.", s.failures[Destination].Load())
}
