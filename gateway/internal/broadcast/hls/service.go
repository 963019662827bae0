// Package hls delivers rooms as HLS from every node.
//
// Only a room's owner runs a packager. Other nodes fetch its bytes, through one node per
// region, and never pull the room's RTP for that. On every node a request passes through
// a cache, and equal requests that miss it wait for one fetch.
package hls

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/transcode"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/inflight"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Defaults of Config.
const (
	defaultCacheSize = 256 << 20
	defaultMaxRooms  = 64
)

const (
	sweepInterval = time.Second

	// smallBody is the size in bytes up to which the estimate for an HTTP request covers its response.
	smallBody = 32 << 10

	// A request is repeated while nodes disagree about the room's owner.
	moveTimeout   = 3 * time.Second
	retryInterval = 50 * time.Millisecond

	// syncTimeout limits the wait for the leader before a refusal.
	syncTimeout = 2 * time.Second
)

var (
	errOff       = problem.New("hls-off")
	errEncrypted = problem.Encrypted("HLS")
)

// Config configures a Service.
type Config struct {
	Node       *node.Node
	RPC        *noderpc.RPC
	Rooms      *sfu.Rooms
	AAC        *playout.AACPool
	Transcoder *transcode.Service
	// IsPublic reports whether every caller may play a room on this node.
	IsPublic func(cluster.Room) bool
	// ReconnectWindow returns how long a room's stream continues without a program.
	ReconnectWindow func(room string) time.Duration
	// Demand, if set, starts the on-demand sources of a publication. It gives their room an owner.
	Demand   func(ctx context.Context, room, publication string)
	InFlight *inflight.Budget // counts the requests of other nodes
	Memory   *memory.Ledger

	CacheSize int64 // bytes; 0 selects the default
	MaxRooms  int   // packagers at a time; 0 selects the default

	Log *slog.Logger
}

// Service returns the playlists and media of any room. It does not authorize requests.
// It is safe for concurrent use.
type Service struct {
	node     *node.Node
	rpc      *noderpc.RPC
	origin   *origin
	rooms    *roomCache
	cache    *cache
	flights  *flights
	inFlight *inflight.Budget

	hits, misses atomic.Uint64
	fetches      [len(sourceNames)]atomic.Uint64
	fetchedBytes atomic.Uint64
}

// New returns a Service and registers its RPC handlers.
func New(cfg Config) *Service {
	if cfg.CacheSize <= 0 {
		cfg.CacheSize = defaultCacheSize
	}
	if cfg.MaxRooms <= 0 {
		cfg.MaxRooms = defaultMaxRooms
	}
	if cfg.Demand == nil {
		cfg.Demand = func(context.Context, string, string) {}
	}
	s := &Service{
		node: cfg.Node, rpc: cfg.RPC, origin: newOrigin(cfg), cache: newCache(cfg.CacheSize, cfg.Memory), flights: newFlights(),
		rooms:    &roomCache{load: cfg.Node.Registry.Room, rooms: map[string]cluster.Room{}},
		inFlight: cfg.InFlight,
	}
	cfg.RPC.HandleGet(pathFetch, s.serveFetch)
	return s
}

// Settings returns a room's settings as this node knows them, or zero for an unknown room.
func (s *Service) Settings(name string) cluster.Room { return s.rooms.get(name) }

// Room returns a room's settings, or the problem hls-off or room-encrypted. It first catches
// up with the leader if necessary, so that HLS works on every node as soon as it is turned on.
func (s *Service) Room(ctx context.Context, name string) (cluster.Room, error) {
	room := s.Settings(name)
	if !room.HLS && s.catchUp(ctx) {
		room = s.Settings(name)
	}
	if room.E2EE {
		return room, errEncrypted
	}
	if !room.HLS {
		return room, errOff
	}
	return room, nil
}

// catchUp reports whether it has brought the registry up to date.
func (s *Service) catchUp(ctx context.Context) bool {
	if !s.node.Clustered() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	return s.node.CatchUp(ctx) == nil
}

// IsPackaging reports whether this node has a stream of the room that has not ended, or is taking one over.
func (s *Service) IsPackaging(room string) bool {
	st := s.origin.lookup(room)
	if st == nil {
		return false
	}
	if !st.mu.TryLock() {
		return true
	}
	defer st.mu.Unlock()
	return st.packager != nil && !st.packager.Ended()
}

// Cached returns the response to a request if that needs no waiting, and otherwise nil.
func (s *Service) Cached(r Request) *Response {
	response := s.cache.get(r)
	if response != nil {
		s.hits.Add(1)
	}
	return response
}

// Get returns the response to a request that Cached could not answer. It blocks until a
// requested part exists.
func (s *Service) Get(ctx context.Context, r Request) (*Response, error) {
	return s.get(ctx, r, fromRegion)
}

// Sending keeps a response charged to its room while it is written to w, because a slow client can hold
// it for longer than the cache does. The write fails if the room has to free its memory. The caller
// calls done after the last write.
func (s *Service) Sending(w http.ResponseWriter, room string, response *Response) (done func()) {
	if len(response.Body) <= smallBody {
		return func() {}
	}
	ended, release := s.cache.pin(room, response)
	stop := httpx.AbortWrites(ended, w)
	return func() {
		stop()
		release()
	}
}

// get is Get from a source that is no further from the packager than the given one.
func (s *Service) get(ctx context.Context, r Request, furthest source) (*Response, error) {
	s.misses.Add(1)
	r = r.clone()
	if r.mayStart() && s.node.Clustered() {
		if _, owned := s.node.FindOwner(ctx, r.room); !owned {
			s.origin.cfg.Demand(ctx, r.room, "")
		}
	}
	var giveUp time.Time
	for {
		from, peer, err := s.sourceOf(r, furthest)
		if err != nil {
			return nil, err
		}
		response, err := s.flights.do(ctx, flightKey{r, from}, func(ctx context.Context) (*Response, error) {
			return s.fetch(ctx, r, from, peer)
		})
		if from == fromRegion && isNodeFailure(err) {
			furthest = fromOwner
			continue
		}
		if !errors.Is(err, noderpc.ErrNotOwner) && !isNodeFailure(err) {
			return response, err
		}
		if giveUp.IsZero() {
			giveUp = time.Now().Add(moveTimeout)
		} else if time.Now().After(giveUp) {
			return nil, errors.Join(noderpc.ErrUnreachable, err)
		}
		select {
		case <-time.After(retryInterval):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// fetch gets a response from its source and stores it.
func (s *Service) fetch(ctx context.Context, r Request, from source, peer string) (response *Response, err error) {
	response = s.cache.get(r)
	if response != nil { // another fetch has just ended
		return response, nil
	}
	s.fetches[from].Add(1)
	if from == fromPackager {
		response, err = s.origin.get(ctx, r)
	} else {
		response, err = s.fetchFrom(ctx, peer, r, from-1)
	}
	switch {
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return nil, errStalled
	case err != nil:
		return nil, err
	case response.revision < r.revision: // the owner may be about to withdraw it, for example for an erasure
		return response, nil
	}
	lifetime := r.lifetime()
	if from == fromPackager {
		lifetime = min(lifetime, localLifetime)
	}
	s.cache.put(r, response, lifetime)
	return response, nil
}

// Apply receives a registry change. It does not block.
func (s *Service) Apply(c cluster.Change) {
	if c.Kind == cluster.Reloaded || c.Before != nil && c.Before.HLS {
		s.rooms.clear()
	}
	if c.Before != nil && c.Before.HLS && (c.Room == nil || !c.Room.HLS) {
		s.cache.removeRoom(c.Before.Name)
	}
	s.origin.apply(c)
}

// Run stops unused packagers, takes over those of moved rooms, and frees expired
// responses until ctx is done.
func (s *Service) Run(ctx context.Context) {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.origin.changed.Wake():
			for room := range s.origin.changed.Take() {
				s.origin.reconcile(ctx, room)
			}
		case now := <-ticker.C:
			s.origin.sweep(now)
			s.cache.expire()
			s.rooms.clear() // of rooms that are no longer played
		}
	}
}

// Close ends the waiting requests and stops the packagers.
func (s *Service) Close() {
	s.origin.awaitHandovers()
	s.flights.close()
	s.origin.close()
}

// Collect is a metrics.Source.
func (s *Service) Collect(out metrics.Sink) {
	metrics.Gauge(out, "sluice_hls_packagers", "Rooms that this node packages as HLS.", s.origin.packagers.Load())
	metrics.Gauge(out, "sluice_hls_waiting", "HLS requests that wait for the next part or for another node.", s.flights.waiting())
	metrics.Gauge(out, "sluice_hls_cache_bytes", "Size of the HLS cache; --hls-cache limits it.", s.cache.bytes())
	metrics.CounterBy(out, "sluice_hls_requests_total", "Valid HLS requests of clients and other nodes, by whether the response was in the cache.",
		"cache", map[string]uint64{"hit": s.hits.Load(), "miss": s.misses.Load()})
	fetches := map[string]uint64{}
	for from, name := range sourceNames {
		fetches[name] = s.fetches[from].Load()
	}
	metrics.CounterBy(out, "sluice_hls_fetches_total",
		"Fetches into the HLS cache, by source: this node's packager, the room's owner, or the node that fetches for this region.", "source", fetches)
	metrics.CounterBy(out, "sluice_hls_silenced_seconds_total",
		"HLS audio that was replaced by silence, by cause: it came more than a second late, or the AAC encoder failed or was too slow.",
		"cause", s.origin.silence.Seconds())
	metrics.Counter(out, "sluice_hls_fetched_bytes_total", "Bytes of HLS playlists and media received from other nodes.", s.fetchedBytes.Load())
}
