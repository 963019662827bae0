package webhook

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/internal/base/diskqueue"
)

const eventOverhead = 200 // approximate bytes that an event uses besides its data

// Outbox stores events durably and delivers them to the endpoints.
type Outbox struct {
	cfg             Config
	log             *slog.Logger
	store           *store
	client          *http.Client
	endpoints       []*endpoint // in the order of Config
	secrets         atomic.Pointer[[]Secret]
	endpointSecrets atomic.Pointer[map[string][]Secret] // Config.EndpointSecrets

	writer        *diskqueue.Writer[*queuedEvent]
	needsCleanup  atomic.Bool // the next commit also enforces the age limits
	overflowLog   diskqueue.Throttle
	cancelSenders context.CancelFunc
	senders       sync.WaitGroup
	closing       atomic.Bool // Close was called

	mu      sync.Mutex // guards the fields below
	results []result   // finished deliveries that are not yet committed
	closed  bool       // delivery has stopped
}

// result is the final outcome of an event at an endpoint.
type result struct {
	eventRef
	dead    bool
	failure string
	tries   int
}

// Open opens the outbox file and starts delivery. The caller must call Close.
func Open(cfg Config) (*Outbox, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("webhook: %w", err)
	}
	s, err := openStore(cfg.Path, cfg.Log)
	if err != nil {
		return nil, err
	}
	s.db.SharedSpace = cfg.SharedSpace
	o := &Outbox{cfg: cfg, log: cfg.Log, store: s, client: newClient(&cfg)}
	o.writer = o.newWriter()
	o.SetSecrets(cfg.Secrets)
	o.SetEndpointSecrets(cfg.EndpointSecrets)
	if err := o.load(); err != nil {
		return nil, fmt.Errorf("%w (close: %w)", err, s.db.Close())
	}
	o.start()
	return o, nil
}

// load creates the endpoints and queues their pending events from disk.
func (o *Outbox) load() error {
	now := time.Now()
	for _, url := range o.cfg.URLs {
		e := newEndpoint(url, &o.cfg)
		e.do = o.deliver
		o.endpoints = append(o.endpoints, e)
	}
	err := o.store.update(func(c *txn) error {
		for _, e := range o.endpoints {
			if err := c.createBuckets(e.id); err != nil {
				return err
			}
		}
		for id := range c.backlogs { // includes endpoints that are no longer configured
			if err := c.expire(id, &o.cfg, now); err != nil {
				return err
			}
		}
		if c.more {
			o.requestCleanup()
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, e := range o.endpoints {
		var keys []key
		if err := o.store.pending(e.id, func(k key) { keys = append(keys, k) }); err != nil {
			return err
		}
		e.add(keys, now)
		if len(keys) > 0 {
			o.log.Info("resuming delivery of pending webhook events", "endpoint", e.id, "events", len(keys))
		}
	}
	return nil
}

func (o *Outbox) start() {
	sending, stopSending := context.WithCancel(context.Background()) //nolint:forbidigo // Close cancels it
	o.cancelSenders = stopSending
	for _, e := range o.endpoints {
		o.senders.Go(func() { e.run(sending, o.complete) })
	}
	o.senders.Go(func() { o.sweep(sending) })
	o.writer.Start()
}

// Close stops delivery, writes the queued events and closes the file. Undelivered
// events stay in the file, and their number is logged as a warning.
func (o *Outbox) Close() error {
	if o.closing.Swap(true) {
		return nil
	}
	o.stop()
	for _, e := range o.endpoints {
		if t := o.store.usage(e.id); t.pending+t.dead > 0 {
			o.log.Warn("undelivered webhook events stay on this node: keep its data directory and start it again",
				"endpoint", e.id, "events", t.pending, "dead_letters", t.dead)
		}
	}
	if err := o.store.db.Close(); err != nil {
		return fmt.Errorf("webhook: close the outbox: %w", err)
	}
	return nil
}

// stop ends delivery and writes the events in memory to disk. It may be called
// repeatedly.
func (o *Outbox) stop() {
	o.store.writeMu.Lock() // waits for a running Adopt
	o.mu.Lock()
	o.closed = true
	o.mu.Unlock()
	o.store.writeMu.Unlock()
	o.cancelSenders() // cancels requests in flight; their events stay pending
	o.senders.Wait()
	o.client.CloseIdleConnections()
	o.writer.Close() // after the senders, so that their last results are written
}

func (o *Outbox) isStopped() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.closed
}

// SetSecrets replaces Config.Secrets for all later requests.
func (o *Outbox) SetSecrets(secrets []Secret) {
	kept := slices.Clone(secrets)
	o.secrets.Store(&kept)
}

// SetEndpointSecrets replaces Config.EndpointSecrets for all later requests.
func (o *Outbox) SetEndpointSecrets(byURL map[string][]Secret) {
	o.endpointSecrets.Store(new(maps.Clone(byURL)))
}

func (o *Outbox) secretsOf(e *endpoint) []Secret {
	if own := (*o.endpointSecrets.Load())[e.url]; len(own) > 0 {
		return own
	}
	return *o.secrets.Load()
}

// Put queues an event without blocking. If the disk has fallen so far behind that the
// queue is full, events of the room that has the most in it are dropped, counted and
// logged.
func (o *Outbox) Put(e events.Event) {
	if len(o.cfg.Types) > 0 && !slices.Contains(o.cfg.Types, e.Type) {
		return
	}
	o.writer.Put(&queuedEvent{Event: e}, diskqueue.Charge{Account: accountOf(&e), Group: e.Origin, Size: int64(len(e.Data) + eventOverhead)})
}

// Sync waits until all events passed to Put are on disk.
func (o *Outbox) Sync(ctx context.Context) error {
	if err := o.writer.Sync(ctx); err != nil {
		return fmt.Errorf("webhook: %w", err)
	}
	return nil
}

// complete queues the final outcome of an event for the writer.
func (o *Outbox) complete(e *endpoint, k key, out outcome, tries int) {
	// A missing event may still be on disk as a corrupt record, which the writer then
	// deletes.
	dead := out.kind != delivered && out.kind != missing
	r := result{eventRef: eventRef{e.id, k}, dead: dead, failure: out.failure, tries: tries}
	if r.dead {
		o.log.Warn("an event became a dead letter", "endpoint", e.id, "room", k.room, "err", out.failure)
	}
	o.mu.Lock()
	o.results = append(o.results, r)
	o.mu.Unlock()
	o.writer.Wake()
}

// endpointID returns the ID of an endpoint in the file and in the API.
func endpointID(url string) string {
	sum := sha256.Sum256([]byte(url))
	return hex.EncodeToString(sum[:8])
}
