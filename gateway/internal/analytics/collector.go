package analytics

import (
	"context"
	"crypto/rand"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

const (
	// maxQueued limits the events that wait for delivery, to about 20 MB.
	maxQueued = 1 << 16
	// keyTimeout is how long the first events wait for the key that hashes identities.
	keyTimeout = 5 * time.Second
)

// Config configures a Collector.
type Config struct {
	Node, Region string
	Identities   Identities // "" means HashIdentities
	Countries    *Countries
	Registry     Registry
	// RoomState returns the state of a room whose log is on this node.
	RoomState func(room string) events.State
	// RPC and Peers reach the other nodes. They are nil for a single node.
	RPC   *noderpc.RPC
	Peers func() []cluster.Member
	// Emit receives the events in order, from one goroutine at a time. It must not block.
	Emit func(schema.Event)
	Log  *slog.Logger
}

// Collector turns what happens on this node into analytics events. Only Run and Flush
// block. Expect, MarkMove, OnLayer, OnLogEvent and OnRecording do nothing on a nil Collector.
type Collector struct {
	cfg     Config
	key     *sharedKey
	moves   *moves
	wake    chan struct{} // capacity 1; signals new events, or a new entry in the schedule
	dropped atomic.Uint64
	dropLog rate.Sometimes

	deliverMu sync.Mutex // held during delivery; guards the next two fields; taken before mu
	idPrefix  string     // random for each process
	delivered uint64

	mu       sync.Mutex // guards the fields below and all entries; no session or room is called with it held
	offers   map[any]offer
	entries  map[string]*entry // by public ID
	schedule schedule
	queue    []schema.Event
	flushed  bool
}

// New returns a Collector and registers its RPC handler. The caller runs it.
func New(cfg Config) *Collector {
	key := &sharedKey{registry: cfg.Registry}
	return &Collector{
		cfg: cfg, key: key, moves: newMoves(&cfg, key), wake: make(chan struct{}, 1),
		dropLog:  rate.Sometimes{Interval: time.Minute},
		idPrefix: strings.ToLower(rand.Text()[:16]) + "-",
		offers:   make(map[any]offer), entries: make(map[string]*entry),
	}
}

// Run measures the sessions and delivers the events, until ctx is done.
func (c *Collector) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	stored := make(chan struct{})
	wg.Go(func() { defer close(stored); c.key.store(ctx) })
	wg.Go(func() { c.moves.run(ctx) })
	timer := time.NewTimer(keyTimeout)
	defer timer.Stop()
	select {
	case <-stored:
	case <-timer.C:
	}
	for {
		timer.Stop()
		if next, ok := c.measureDue(); ok {
			timer.Reset(time.Until(time.UnixMilli(next)))
		}
		c.deliver()
		select {
		case <-ctx.Done():
			return
		case <-c.wake:
		case <-timer.C:
		}
	}
}

// Flush ends the remaining players and delivers the last events. Later ones are dropped.
func (c *Collector) Flush(ctx context.Context) {
	c.mu.Lock()
	for _, e := range c.entries {
		if len(c.queue) > maxQueued/2 { // the last events of all players may not fit
			c.mu.Unlock()
			c.deliver()
			c.mu.Lock()
		}
		if c.entries[e.base.Session] != e { // it has ended meanwhile
			continue
		}
		if e.usage == nil { // it continues on another node
			c.endPlayer(e, ending{cause: string(diagnosis.CauseDrained), moved: true})
		} else if e.left != nil {
			c.endSession(e)
		}
	}
	c.flushed = true
	c.mu.Unlock()
	c.deliver()
	c.moves.announce(ctx)
}

// Collect is a metrics.Source.
func (c *Collector) Collect(out metrics.Sink) {
	metrics.Counter(out, "sluice_analytics_dropped_total", "Analytics events that were lost because a queue or the disk was full.",
		c.dropped.Load(), "sink", "collector")
}

// put queues an event with a time in Unix milliseconds. The caller holds c.mu.
func (c *Collector) put(e schema.Event, t schema.Type, at int64) {
	if len(c.queue) == maxQueued || c.flushed {
		c.dropped.Add(1)
		return
	}
	e.Type, e.Time = t, time.UnixMilli(at).UTC()
	c.queue = append(c.queue, e)
	signal(c.wake)
}

// deliver completes the queued events and passes them on.
func (c *Collector) deliver() {
	c.deliverMu.Lock()
	defer c.deliverMu.Unlock()
	c.mu.Lock()
	batch := c.queue
	c.queue = nil
	c.mu.Unlock()
	for _, e := range batch {
		c.delivered++
		e.Version, e.ID = schema.Version, c.idPrefix+strconv.FormatUint(c.delivered, 10)
		e.Node, e.Region = c.cfg.Node, c.cfg.Region
		c.protect(&e)
		c.cfg.Emit(e)
	}
	if len(batch) == maxQueued {
		c.dropLog.Do(func() {
			c.cfg.Log.Warn("analytics events dropped: the queue is full", "sink", "collector", "total", c.dropped.Load())
		})
	}
}

func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// nowMS returns the time in Unix milliseconds, the unit of all times in this package.
func nowMS() int64 { return time.Now().UnixMilli() }
