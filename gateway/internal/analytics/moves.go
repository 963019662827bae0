package analytics

import (
	"context"
	"crypto/subtle"
	"log/slog"
	"maps"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/base/chanlock"
	"github.com/sluicemedia/sluice/internal/rtc/session"
)

const (
	movedParameter = "moved"                      // of a reconnect URL; holds the marker
	pathDepartures = "/node/analytics/departures" // lists the fingerprints of sessions that a drain has closed

	// moveTimeout is how long a successor is expected, in milliseconds. ffmpeg may need 30 s
	// to notice that its session is closed.
	moveTimeout     = 2 * minute
	announceTimeout = time.Second
	maxMoves        = 100_000 // remembered markers, and fingerprints
)

// moveState is what an entry needs for a drain.
type moveState struct {
	asked       int64 // when a drain last asked the client to reconnect; 0 if none has
	fingerprint string
}

// moves recognizes the sessions that continue one of another node (ADR 71). A client that is
// asked to reconnect gets a signed marker in the URL. For a client that can only be closed,
// the draining node sends a fingerprint to the others. A single node has a nil *moves.
type moves struct {
	key   *sharedKey
	rpc   *noderpc.RPC
	peers func() []cluster.Member
	log   *slog.Logger
	wake  chan struct{} // capacity 1; signals departures

	announceMu chanlock.Mutex // held while departures are sent; taken before mu

	mu         sync.Mutex // guards the fields below
	departures []string   // fingerprints that have not been sent yet
	expected   expiringCounts
	used       expiringCounts // markers, by the ID of the old session
}

func newMoves(cfg *Config, key *sharedKey) *moves {
	if cfg.RPC == nil {
		return nil
	}
	m := &moves{key: key, rpc: cfg.RPC, peers: cfg.Peers, log: cfg.Log, wake: make(chan struct{}, 1)}
	noderpc.Handle(cfg.RPC, pathDepartures, m.expect)
	return m
}

// MarkMove adds a marker to the query of the URL at which a session is asked to reconnect.
// The caller calls cancel if the client does not receive the request.
func (c *Collector) MarkMove(id string, query url.Values) (cancel func()) {
	if c == nil || c.moves == nil {
		return func() {}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e, now := c.entries[id], nowMS()
	if e == nil {
		return func() {}
	}
	if marker := c.moves.marker(&e.base, id, now+moveTimeout); marker != "" {
		query.Set(movedParameter, marker)
	}
	before := e.move.asked
	e.move.asked = now
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		e.move.asked = before
	}
}

// marker returns "session~expiry~signature", or "" while there is no key. It is valid for
// the room and role of e.
func (m *moves) marker(e *schema.Event, id string, expires int64) string {
	text := id + "~" + strconv.FormatInt(expires, 36)
	signature := m.key.hash("move", e.Room, e.Role, text)
	if signature == "" {
		return ""
	}
	return text + "~" + signature
}

// fingerprint returns a keyed hash that is equal for the offers of one client. It is never
// part of an event.
func (m *moves) fingerprint(l session.Labels, addr netip.Addr, userAgent string) string {
	return m.key.hash("client", l.Room, l.Publication, l.Identity, addr.Unmap().String(), userAgent)
}

// arrive reports whether a new session continues another. Each marker and each departure
// counts once on this node, because clients reuse a URL when they lose their session.
func (m *moves) arrive(e *schema.Event, marker, fingerprint string) bool {
	if m == nil {
		return false
	}
	id, rest, _ := strings.Cut(marker, "~")
	expiry, _, _ := strings.Cut(rest, "~")
	expires, err := strconv.ParseInt(expiry, 36, 64)
	now := nowMS()
	valid := err == nil && now < expires && subtle.ConstantTimeCompare([]byte(marker), []byte(m.marker(e, id, expires))) == 1
	m.mu.Lock()
	defer m.mu.Unlock()
	departed := m.expected.take(fingerprint, now)
	return valid && m.used.add(id, now) == 1 || departed
}

// depart notes that a drain has closed a session.
func (m *moves) depart(fingerprint string) {
	if m == nil || fingerprint == "" {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.departures) < maxMoves {
		m.departures = append(m.departures, fingerprint)
		signal(m.wake)
	}
}

func (m *moves) run(ctx context.Context) {
	for m != nil {
		select {
		case <-ctx.Done():
			return
		case <-m.wake:
			m.announce(ctx)
		}
	}
}

// announce sends the departures to all other nodes, because a client may return to any.
func (m *moves) announce(ctx context.Context) {
	if m == nil {
		return
	}
	m.announceMu.Lock()
	defer m.announceMu.Unlock()
	m.mu.Lock()
	departures := m.departures
	m.departures = nil
	m.mu.Unlock()
	if len(departures) == 0 {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, peer := range m.peers() {
		wg.Go(func() {
			if err := m.rpc.CallWithin(ctx, announceTimeout, peer.Node, pathDepartures, departures); err != nil {
				m.log.Debug("closed sessions may count twice in analytics", "node", peer.Node, "sessions", len(departures), "err", err)
			}
		})
	}
}

// expect receives another node's departures.
func (m *moves) expect(_ context.Context, departures []string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := nowMS()
	for _, fingerprint := range departures {
		m.expected.add(fingerprint, now)
	}
	return nil
}

// expiringCounts counts up to maxMoves keys, each until moveTimeout after its last addition.
// It needs no timer, because its methods remove the expired keys.
type expiringCounts struct {
	counts map[string]expiringCount
	pruned int64
}

type expiringCount struct{ n, expires int64 }

// add returns the key's new count, or 0 if there is no room for it.
func (x *expiringCounts) add(key string, now int64) int64 {
	c := x.load(key, now)
	if c.n == 0 && len(x.counts) >= maxMoves {
		return 0
	}
	if x.counts == nil {
		x.counts = make(map[string]expiringCount)
	}
	x.counts[key] = expiringCount{c.n + 1, now + moveTimeout}
	return c.n + 1
}

// take decrements a key's count, and reports false if that was 0.
func (x *expiringCounts) take(key string, now int64) bool {
	c := x.load(key, now)
	if c.n > 0 {
		x.counts[key] = expiringCount{c.n - 1, c.expires}
	}
	return c.n > 0
}

func (x *expiringCounts) load(key string, now int64) expiringCount {
	if now-x.pruned >= moveTimeout {
		x.pruned = now
		maps.DeleteFunc(x.counts, func(_ string, c expiringCount) bool { return c.expires <= now })
	}
	if c := x.counts[key]; c.expires > now {
		return c
	}
	return expiringCount{}
}
