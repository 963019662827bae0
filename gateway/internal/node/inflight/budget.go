// Package inflight limits the memory of HTTP connections and of requests in progress,
// whatever they wait for: a part of a stream, an event, another node, or a slow client.
//
// Each request is charged to its address and its room, and each idle connection to its
// address. Nothing is refused while the total is within the limit. Beyond it, the largest
// user gives way (ADR 82).
package inflight

import (
	"container/list"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

const (
	// A request on a connection with busyRequests others, in progress or evicted in a row, is
	// refused instead of displacing one of its own account that is younger than minAge, which
	// exceeds the wait for a part.
	busyRequests = 8
	minAge       = time.Second

	// Evicted requests may hold half of the limit until they end, but at least this many
	// bytes, which a burst of refusals needs.
	minLeaving = 32 << 20

	// minLimit is the smallest default limit in bytes, with which an operator can still manage a node.
	minLimit = 16 << 20

	// maxPercent is the use of the ledger beyond which HTTP does not grow. The rest is for sessions.
	maxPercent = 90
	// idle stands for the room of idle connections. It is not a valid name.
	idle = "*"
)

// Budget counts the bytes that one node's HTTP servers hold. It is safe for concurrent use.
type Budget struct {
	rooms   rooms
	maximum int64 // 0: the default
	ledger  *memory.Ledger
	account *memory.Account

	mu               sync.Mutex // guards the fields below, and those of connections and holds that say so
	used             int64      // by connections, and by requests that have not been evicted
	leaving          int64      // by evicted requests that have not ended yet
	bySubnet, byRoom *ranking
	conns            map[net.Conn]*conn
	evicted          struct{ requests, conns uint64 }
}

// hold is a request or an idle connection. Budget.mu guards size and element.
type hold struct {
	key     key
	size    int64
	since   time.Time
	element *list.Element // in its account of bySubnet; nil if it is not charged
	conn    *conn         // nil on the cluster port
	request *request      // nil for an idle connection
}

// New returns a Budget with a limit in bytes, or 0 for a third of what the process may use. It is one
// account in the ledger, which may be nil if there is a limit.
func New(limit int64, ledger *memory.Ledger) *Budget {
	b := &Budget{
		maximum: limit, ledger: ledger, account: ledger.Open(memory.Owner{}, memory.HTTP), conns: map[net.Conn]*conn{},
		bySubnet: newRanking(func(k key) key { return key{subnet: k.subnet} }),
		byRoom:   newRanking(func(k key) key { return key{room: k.room} }),
	}
	b.account.OnShrink(b.shrink)
	return b
}

// limit returns the current limit, which is lower while the ledger is nearly full or makes HTTP give way.
func (b *Budget) limit() int64 {
	limit := b.maximum
	if limit == 0 {
		limit = max(b.ledger.ProcessLimit()/3, minLimit)
	}
	available := min(b.account.Allowance(), b.account.Size()+b.ledger.Spare(maxPercent))
	return min(limit, max(available, minLimit))
}

// unlock updates the account and releases b.mu.
func (b *Budget) unlock() {
	b.account.Set(b.used + b.leaving)
	b.mu.Unlock()
}

// shrink applies a lower limit without waiting for new requests.
func (b *Budget) shrink() {
	var evictions []func()
	b.mu.Lock()
	for b.used > b.limit() && len(b.bySubnet.accounts) > 0 {
		evictions = append(evictions, b.evict(b.victim(&hold{})))
	}
	b.unlock()
	run(evictions)
}

// charge adds a hold to its accounts. b.mu is held.
func (b *Budget) charge(h *hold) {
	h.since = time.Now()
	h.element = b.add(h.key, h.size).holds.PushBack(h)
	if c := h.conn; c != nil && h.request != nil {
		c.charged = append(c.charged, h)
		if len(c.charged) == 1 {
			b.add(h.key, connSize)
		}
	}
}

// discharge undoes charge, if that is in effect. b.mu is held.
func (b *Budget) discharge(h *hold) {
	if h.element == nil {
		return
	}
	if c := h.conn; c != nil && h.request != nil {
		i := slices.Index(c.charged, h)
		c.charged = slices.Delete(c.charged, i, i+1)
		if i == 0 {
			b.add(h.key, -connSize)
			if len(c.charged) > 0 {
				b.add(c.charged[0].key, connSize)
			}
		}
	}
	b.add(h.key, -h.size).holds.Remove(h.element)
	h.element = nil
}

// add changes an account in both rankings, and returns that of bySubnet. b.mu is held.
func (b *Budget) add(k key, size int64) *account {
	b.byRoom.add(k, size)
	return b.bySubnet.add(k, size)
}

// admit charges a new hold, and evicts others or the hold itself if that exceeds the limit.
// b.mu is held. The caller runs the returned functions after it has released b.mu.
func (b *Budget) admit(h *hold) (evictions []func()) {
	b.charge(h)
	return b.makeSpace(h)
}

// makeSpace is admit for a hold that is charged already.
func (b *Budget) makeSpace(h *hold) (evictions []func()) {
	// Twice the size is freed at most, so that a lowered limit is approached step by step.
	goal := max(b.limit(), b.used-2*h.size)
	for b.used > goal && h.element != nil {
		evictions = append(evictions, b.evict(b.victim(h)))
	}
	return evictions
}

// victim returns the hold that gives way to a newcomer. b.mu is held.
//
// It is from the largest address or from the largest room. An address counts double, so that
// one that spreads over many rooms gives way before the many viewers of a popular room.
func (b *Budget) victim(newcomer *hold) *hold {
	largest := b.bySubnet.largest()
	if inRoom := b.byRoom.largest(); inRoom.parent.size > 2*largest.parent.size {
		largest = b.bySubnet.accounts[inRoom.key]
	}
	oldest := largest.holds.Front().Value.(*hold) //nolint:forcetypeassert // nothing else is stored
	if c := newcomer.conn; oldest.key == newcomer.key && c != nil && c.requests+c.failures > busyRequests && newcomer.since.Sub(oldest.since) < minAge {
		return newcomer
	}
	return oldest
}

// evict frees the bytes of a hold, and returns the function that ends it. b.mu is held.
func (b *Budget) evict(h *hold) func() {
	if h.request == nil {
		b.evicted.conns++
		b.forget(h.conn)
		return h.conn.close
	}
	b.evicted.requests++
	b.discharge(h)
	b.used, b.leaving = b.used-h.size, b.leaving+h.size
	if b.leaving > max(b.limit()/2, minLeaving) && h.conn != nil && !h.conn.forgotten { // clients do not read their refusals
		b.evicted.conns++
		b.forget(h.conn)
		return h.conn.close
	}
	b.chargeIdle(h.conn)
	return h.request.evict
}

func run(evictions []func()) {
	for _, evict := range evictions {
		evict()
	}
}

// Collect is a metrics.Source.
func (b *Budget) Collect(out metrics.Sink) {
	b.mu.Lock()
	limit, used, evicted := b.limit(), b.used+b.leaving, b.evicted
	b.mu.Unlock()
	metrics.Gauge(out, "sluice_http_memory_bytes", "Estimated memory of HTTP connections and of requests in progress.", used)
	metrics.Gauge(out, "sluice_http_memory_limit_bytes", "Limit of sluice_http_memory_bytes; see --http-memory.", limit)
	metrics.CounterBy(out, "sluice_http_evicted_total", "Requests that were refused or ended, and connections that were closed, because of --http-memory.",
		"kind", map[string]uint64{"request": evicted.requests, "connection": evicted.conns})
}
