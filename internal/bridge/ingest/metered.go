package ingest

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicemedia/sluice/internal/bridge"
)

// minMemory lets one connection reach the limits of its protocol.
const minMemory = 3 * bridge.MaxFrameSize

var errMemory = fmt.Errorf("%w: the node's memory for incomplete frames and queues is used up, and this address holds the most", bridge.ErrMalformed)

// memory limits what all streams together hold of incomplete and waiting frames. Beyond the
// limit, the largest account of the address that holds the most is evicted.
type memory struct {
	limit int64

	mu   sync.Mutex // guards the fields below
	used int64
	held map[*account]int64
}

func newMemory(limit int64) *memory { return &memory{limit: limit, held: map[*account]int64{}} }

// account counts bytes that are freed together. It is safe for concurrent use.
type account struct {
	memory  *memory
	from    netip.Addr // zero for a source
	free    func()
	evicted atomic.Bool
}

// open returns an account that counts until it is closed or evicted. An eviction calls free on
// the goroutine of any stream, so free must not wait for a stream or a peer.
func (m *memory) open(from netip.Addr, free func()) *account {
	a := &account{memory: m, from: from, free: free}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.held[a] = 0
	return a
}

// charge returns the accounts that must give way.
func (m *memory) charge(a *account, change int64) (evicted []*account) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, open := m.held[a]; !open {
		return nil
	}
	m.held[a] += change
	for m.used += change; m.used > m.limit; {
		totals := map[netip.Addr]int64{}
		for a, size := range m.held {
			totals[a.from] += size
		}
		largest := slices.MaxFunc(slices.Collect(maps.Keys(m.held)), func(a, b *account) int {
			return cmp.Or(cmp.Compare(totals[a.from], totals[b.from]), cmp.Compare(m.held[a], m.held[b]))
		})
		m.forget(largest)
		evicted = append(evicted, largest)
	}
	return evicted
}

// forget requires m.mu.
func (m *memory) forget(a *account) {
	m.used -= m.held[a]
	delete(m.held, a)
}

// add records a change in bytes, which may evict this account or others.
func (a *account) add(change int) {
	for _, largest := range a.memory.charge(a, int64(change)) {
		largest.evicted.Store(true)
		largest.free()
	}
}

func (a *account) close() {
	a.memory.mu.Lock()
	defer a.memory.mu.Unlock()
	a.memory.forget(a)
}

// meteredReader is a reader with the account of its connection. Read fails after an eviction.
type meteredReader struct {
	bridge.Reader
	account *account
}

// meter returns a reader that counts until it is closed. See open for free, which must end r.
func (m *memory) meter(r bridge.Reader, from netip.Addr, free func()) meteredReader {
	a := m.open(from, free)
	if metered, ok := r.(bridge.Metered); ok {
		metered.Meter(a.add)
	}
	return meteredReader{r, a}
}

func (r meteredReader) Read() (bridge.Frame, error) {
	f, err := r.Reader.Read()
	if r.account.evicted.Load() {
		err = errMemory
	}
	return f, err
}

func (r meteredReader) Close() error {
	r.account.close()
	return r.Reader.Close()
}
