package dvr

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr/segmenter"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/hls"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
	"github.com/sluicemedia/sluice/internal/base/clockguard"
	"github.com/sluicemedia/sluice/internal/base/dirlock"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/workset"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// The limits of the caches, in bytes. They are separate from that of live HLS and from each
// other, so that no kind of request evicts what another needs.
const (
	listingCache  = 16 << 20
	indexCache    = 32 << 20
	playlistCache = 6 << 20
	timelineCache = 2 << 20
	blockCache    = 64 << 20
)

const cacheSweepInterval = 5 * time.Second

// Config configures a Service.
type Config struct {
	Node       *node.Node
	RPC        *noderpc.RPC
	Rooms      *sfu.Rooms
	AAC        *playout.AACPool
	KeepsOpus  bool // see segmenter.Config
	Transcoder segmenter.Transcoder
	IsPublic   func(cluster.Room) bool
	Publish    func(room string, t events.Type, data any)

	Dir        string             // it is locked if it exists
	Size       int64              // the most bytes in Dir; 0 for half of the space above MinFree
	MinFree    int64              // the bytes that stay free on its disk
	Store      *objectstore.Store // nil to keep the chunks in Dir; Run closes it
	Recordings *Recordings        // may be nil
	// OrphanFile, unless "", exists while the node knows of orphans, and has the name of a room on each line.
	OrphanFile string
	// RoomFile is likewise for the rooms with video in Dir, so that the node notices a missing volume.
	RoomFile string

	Memory *memory.Ledger
	Log    *slog.Logger
}

// Service stores and serves the past of rooms. It does not authorize requests. It is safe for
// concurrent use.
type Service struct {
	node        *node.Node
	store       *objectstore.Store
	lock        *dirlock.Lock
	keeper      *dvrseries.Keeper
	tenants     *dvrseries.Tenants
	demand      *demand
	deleter     *deleter
	evictions   *evictions
	writers     *writers
	retention   *retention
	supervisor  *supervisor
	generations *generations
	// These are nil without a store.
	uploader    *uploader
	storeExpiry *storeExpiry
	storeNotes  *storeNotes
	surveyor    *surveyor
	ownership   *ownership

	announcer *announcer
	lister    *lister
	fetcher   *fetcher
	playlists *cache[viewKey, *hls.Response]
	timelines *cache[viewKey, timeline]
	caches    *memory.Account
	// turn lets one request at a time join days or render a playlist. Many at once would delay all media.
	turn semaphore
}

// New closes the chunks that the last run left open, and registers the RPC handlers. It fails if
// another node uses the directory.
func New(cfg Config) (*Service, error) {
	lock, clock := new(dirlock.Lock), clockguard.New(cfg.Log)
	if err := lock.Acquire(cfg.Dir, cfg.Log); err != nil {
		return nil, err
	}
	registry, disk, changed := cfg.Node.Registry, newDisk(cfg.Dir, cfg.Log), workset.New()
	disk.recoverOpen()
	// Records have a guard of their own. One that a wrong clock has dated must not make that clock plausible for the video.
	recordClock := clockguard.New(slog.New(slog.DiscardHandler))
	// All viewers share the caches, so they count as a caller of their own, which only shrinks.
	caches := cfg.Memory.Open(memory.Owner{Holder: fairshare.Holder{Credential: "\x00dvr"}}, memory.HLS)
	s := &Service{
		node: cfg.Node, store: cfg.Store, lock: lock, caches: caches,
		keeper: dvrseries.NewKeeper(cfg.Node, recordClock, cfg.Log), tenants: dvrseries.NewTenants(registry, cfg.Log),
		demand: &demand{registry: registry}, deleter: newDeleter(registry, clock, disk, cfg.Store),
		evictions: &evictions{registry: registry, log: cfg.Log, unstored: workset.New(), reported: map[string]time.Time{}},
		playlists: newCache[viewKey, *hls.Response](playlistCache, caches.Part(memory.HLS)),
		timelines: newCache[viewKey, timeline](timelineCache, caches.Part(memory.HLS)), turn: make(semaphore, 1),
	}
	s.writers = &writers{
		disk: disk, space: newSpace(cfg.Dir, cfg.Size, cfg.MinFree, cfg.Recordings), lost: newLosses(), ledger: cfg.Memory, log: cfg.Log,
		settings: registry.Room, owns: cfg.Node.Owns, catchUp: s.catchUp, onState: changed.Add, onClose: func() {},
		active: map[series]*writer{}, moved: map[series]movedStream{},
	}
	s.retention = &retention{
		inventory: &diskInventory{disk: disk, lock: lock, clock: clock, rooms: roomList{path: cfg.RoomFile}, turn: make(semaphore, 1)},
		orphans: &orphanWatch{
			node: cfg.Node, hasStore: cfg.Store != nil, log: cfg.Log, file: roomList{path: cfg.OrphanFile}, bytes: map[location]map[string]int64{},
		},
		space: s.writers.space, deleter: s.deleter, log: cfg.Log, node: cfg.Node,
		openBytes: s.writers.openBytes, closeOpen: s.writers.closeOpen, onEvicted: s.noteEviction, wake: make(chan struct{}, 1),
	}
	if cfg.Store != nil {
		s.useStore(disk, changed, cfg.Log)
	}
	s.generations = newGenerations(cfg, s.writers)
	s.supervisor = &supervisor{
		cfg: cfg, generations: s.generations, writers: s.writers, uploader: s.uploader, changed: changed,
		reported: map[string]roomState{}, stored: map[string]Cause{},
	}
	s.announcer = &announcer{node: cfg.Node, inventory: s.retention.inventory, writers: s.writers, uploader: s.uploader, log: cfg.Log}
	s.lister = &lister{
		node: cfg.Node, rpc: cfg.RPC, disk: disk, writers: s.writers, store: cfg.Store,
		cache: newCache[folder, listing](listingCache, caches.Part(memory.HLS)), stored: newCache[folder, storeListing](listingCache, caches.Part(memory.HLS)),
		holders: newCache[struct{}, map[string]holderRecord](listingCache, caches.Part(memory.HLS)),
	}
	s.fetcher = &fetcher{
		self: cfg.Node.ID, rpc: cfg.RPC, disk: disk, store: cfg.Store, log: cfg.Log,
		indexes: newCache[indexKey, *index](indexCache, caches.Part(memory.HLS)), blocks: newCache[blockKey, []byte](blockCache, caches.Part(memory.HLS)),
		nodeLoads: newIndexLoader(caches.Part(memory.HLS)), storeLoads: newIndexLoader(caches.Part(memory.HLS)),
	}
	cfg.RPC.HandleQuery(pathHandover, s.generations.serveHandover)
	cfg.RPC.HandleQuery(pathList, s.lister.serveList)
	cfg.RPC.HandleGet(pathIndex, s.fetcher.serveIndex)
	cfg.RPC.HandleGet(pathMedia, s.fetcher.serveMedia)
	cfg.RPC.HandleQuery(pathUsage, s.serveUsage)
	return s, nil
}

func (s *Service) useStore(disk *disk, changed *workset.Set, log *slog.Logger) {
	s.uploader = &uploader{
		disk: disk, store: s.store, deleter: s.deleter, log: log, started: millisOf(time.Now()),
		wake: make(chan struct{}, 1), done: map[localChunk]storedCopy{},
	}
	s.uploader.onTrouble = func() {
		for written := range s.writers.openBytes() {
			changed.Add(written.room)
		}
	}
	s.uploader.request() // for what the last run has left
	s.writers.onClose = s.uploader.request
	s.surveyor = &surveyor{store: s.store, clock: s.deleter.clock, requests: make(chan surveyRequest)}
	s.ownership = &ownership{registry: s.node.Registry, surveyor: s.surveyor, store: s.store, dir: disk.dir}
	s.storeNotes = &storeNotes{node: s.node, store: s.store, ownership: s.ownership, log: log, turn: make(semaphore, 1)}
	s.uploader.notes = s.storeNotes
	s.storeExpiry = &storeExpiry{
		node: s.node, store: s.store, surveyor: s.surveyor, ownership: s.ownership, notes: s.storeNotes, deleter: s.deleter,
		orphans: s.retention.orphans, log: log, wake: make(chan struct{}, 1),
	}
	s.retention.uploader, s.uploader.onUpload = s.uploader, s.storeExpiry.noteUpload
}

// catchUp reports whether it has brought the registry up to date.
func (s *Service) catchUp() bool {
	return s.node.CatchUp(context.Background()) == nil //nolint:forbidigo // it has a timeout, and a writer has no context
}

// noteEviction reports an evicted chunk, which also counts as lost if it was waiting for the store.
func (s *Service) noteEviction(p policy, c chunk) {
	s.evictions.note(p, c, s.writers.space.limit.Load())
	if s.store != nil {
		s.writers.lost.add(CauseStore, c.to.sub(c.from))
	}
}

// Run stores, expires and uploads until ctx is done.
func (s *Service) Run(ctx context.Context) {
	if s.store != nil {
		defer s.store.Close()
	}
	defer s.caches.Close()
	var running, usingDisk sync.WaitGroup
	defer running.Wait()
	defer waitForDisk(&usingDisk) // the next start deletes and uploads what is left
	running.Go(func() { s.supervisor.run(ctx) })
	ticker := time.NewTicker(cacheSweepInterval)
	defer ticker.Stop()
	// Nothing is deleted by an outdated registry.
	for caughtUp := s.node.Registry.Ready(); ; {
		select {
		case <-ctx.Done():
			return
		case <-caughtUp:
			caughtUp = nil
			s.demand.refresh()
			usingDisk.Go(func() { s.retention.run(ctx) })
			usingDisk.Go(func() { s.announcer.run(ctx) })
			running.Go(func() { s.keeper.Run(ctx) })
			running.Go(func() { s.tenants.Run(ctx) })
			running.Go(func() { s.evictions.run(ctx) })
			if s.store != nil {
				running.Go(func() { s.surveyor.run(ctx) })
				usingDisk.Go(func() { s.uploader.run(ctx) })
				running.Go(func() { s.storeExpiry.run(ctx) })
			}
		case <-ticker.C:
			s.demand.refresh()
			s.generations.expire()
			s.lister.cache.expire()
			s.lister.stored.expire()
			s.lister.holders.expire()
			s.fetcher.indexes.expire()
			s.fetcher.blocks.expire()
			s.playlists.expire()
			s.timelines.expire()
		}
	}
}

// IsStoring reports whether a room has a generation on this node, as it does in its reconnect window.
func (s *Service) IsStoring(room string) bool { return s.generations.lookup(room) != nil }

// Flush ends all generations, and waits until their pieces are on the disk.
func (s *Service) Flush() {
	s.generations.close()
	s.writers.wait()
}

// FinishUploads gives the chunks that Flush has closed a few seconds to reach the store.
func (s *Service) FinishUploads(ctx context.Context) {
	if s.store == nil {
		return
	}
	if s.writers.space.used.Load() > 0 {
		s.uploader.finish(ctx)
	}
	s.withdraw(ctx)
}

// Reserve returns the free bytes that recordings must leave on a shared disk.
func (s *Service) Reserve() int64 {
	if !s.demand.exists.Load() && s.writers.space.used.Load() == 0 || !s.writers.space.isShared() {
		return 0
	}
	return s.writers.space.reserve()
}

// Close unlocks the directory. Run must have returned.
func (s *Service) Close() { s.lock.Release() }

// Warnings describes the video that a room has lost or may lose for lack of space, and its orphans. It does not block.
func (s *Service) Warnings(r cluster.Room) []string {
	list := append(s.evictions.warnings(r), s.retention.orphans.warnings(r.Name)...)
	if r.DVR != nil {
		list = append(list, s.writers.space.warnings()...)
	}
	return list
}

// AdoptStore makes the orphans in the store this installation's, so that they expire and can be
// erased. The error is a problem.
func (s *Service) AdoptStore(ctx context.Context, by string) error {
	if s.store == nil {
		return problem.Newf("not-found", "This node has no --dvr-store.")
	}
	if err := s.ownership.takeOver(ctx); err != nil {
		s.storeExpiry.log.Warn("the prefix of --dvr-store was not adopted", "err", err)
		return errStore
	}
	s.storeExpiry.log.Info("the prefix of --dvr-store was adopted", "by", by)
	s.sweepSoon()
	return nil
}

// Pending returns how much work a drain has to wait for: writing, and uploading.
func (s *Service) Pending() int {
	pending := len(s.writers.openBytes()) // first, because a writer requests its upload before it ends
	if s.uploader != nil && s.uploader.isPending() {
		pending++
	}
	return pending
}

// Apply receives a registry change. It does not block.
func (s *Service) Apply(c cluster.Change) {
	s.lister.apply(c)
	s.demand.apply(c)
	s.generations.apply(c)
	switch c.Kind {
	case cluster.RoomCreated, cluster.RoomUpdated, cluster.RoomDeleted:
		if c.Room != nil && c.Room.DVR != nil {
			s.supervisor.changed.Add(c.Room.Name)
		}
		if c.Before != nil && c.Before.DVR != nil {
			s.supervisor.changed.Add(c.Before.Name)
			if c.Room != nil && c.Room.DVR != nil && !c.Room.DVR.Erased.Equal(c.Before.DVR.Erased) {
				s.sweepSoon()
			}
		}
	case cluster.EntryPut:
		if c.Entry.Table == dvrseries.Table {
			s.sweepSoon()
		} else if c.Entry.Table == installationTable && s.store != nil {
			s.surveyor.latest.Store(nil)
		}
	case cluster.OwnerChanged:
		s.supervisor.changed.Add(c.Owner.Room)
	case cluster.Reloaded:
		s.sweepSoon()
		for _, info := range s.supervisor.cfg.Rooms.List() {
			s.supervisor.changed.Add(info.Name)
		}
	default:
	}
}

// sweepSoon deletes promptly what an order has hidden.
func (s *Service) sweepSoon() {
	signal(s.retention.wake)
	if s.storeExpiry != nil {
		signal(s.storeExpiry.wake)
	}
}

// OnTenant is an access.Authority.OnTenant.
func (s *Service) OnTenant(room, tenant string) {
	if s.demand.exists.Load() {
		s.tenants.Note(room, tenant)
	}
}

// OnRoomEvent receives an event of the SFU. It does not block.
func (s *Service) OnRoomEvent(e sfu.Event) {
	if e.Type == sfu.ProgramChanged || e.Type == sfu.PublicationStarted {
		s.supervisor.changed.Add(e.Room)
	}
}

// Collect is a metrics.Source.
func (s *Service) Collect(out metrics.Sink) {
	metrics.Gauge(out, "sluice_dvr_bytes", "Size of the DVR video on this node's disk; --dvr-size limits it.", s.writers.space.used.Load())
	lost := s.writers.lost
	lost.mu.Lock()
	seconds := maps.Clone(lost.seconds)
	lost.mu.Unlock()
	metrics.CounterBy(out, "sluice_dvr_lost_seconds_total",
		"Media of rooms with dvr that was not stored, by cause: the disk was full, slow or failing; it was deleted while it waited for the store; the node was overloaded; HLS could not carry it.",
		"cause", seconds)
	metrics.CounterBy(out, "sluice_dvr_silenced_seconds_total",
		"DVR audio that was replaced by silence, by cause: it came more than 12 s after its video, or the AAC encoder failed or was too slow.",
		"cause", s.generations.silenced.Seconds())
	metrics.CounterBy(out, "sluice_dvr_deleted_seconds_total",
		"DVR video that this node has deleted from its disk or the store, by reason: it expired; someone ordered it; it was evicted for lack of space; its copy in the store superseded it.",
		"reason", s.deleter.counts())
}

// signal wakes the receiver of a channel with capacity 1.
func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
