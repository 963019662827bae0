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

var errMemory = fmt.Errorf("%w: the node's memory for incomplete frames is used up, and this address holds the most", bridge.ErrMalformed)

// memory limits what all readers together hold of incomplete frames. Beyond the limit, the
// largest reader of the address that holds the most is closed.
type memory struct {
	limit int64

	mu   sync.Mutex // guards the fields below
	used int64
	held map[*meteredReader]int64
}

type meteredReader struct {
	bridge.Reader
	memory  *memory
	from    netip.Addr // zero for a source
	evicted atomic.Bool
}

// meter returns a reader that counts until it is closed.
func (m *memory) meter(r bridge.Reader, from netip.Addr) bridge.Reader {
	metered, ok := r.(bridge.Metered)
	if !ok {
		return r
	}
	reader := &meteredReader{Reader: r, memory: m, from: from}
	m.mu.Lock()
	m.held[reader] = 0
	m.mu.Unlock()
	metered.Meter(func(change int) {
		for _, largest := range m.charge(reader, int64(change)) {
			largest.evicted.Store(true)
			_ = largest.Close()
		}
	})
	return reader
}

// charge returns the readers that must give way.
func (m *memory) charge(r *meteredReader, change int64) (evicted []*meteredReader) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, open := m.held[r]; !open {
		return nil
	}
	m.held[r] += change
	for m.used += change; m.used > m.limit; {
		totals := map[netip.Addr]int64{}
		for r, size := range m.held {
			totals[r.from] += size
		}
		largest := slices.MaxFunc(slices.Collect(maps.Keys(m.held)), func(a, b *meteredReader) int {
			return cmp.Or(cmp.Compare(totals[a.from], totals[b.from]), cmp.Compare(m.held[a], m.held[b]))
		})
		m.forget(largest)
		evicted = append(evicted, largest)
	}
	return evicted
}

// forget requires m.mu.
func (m *memory) forget(r *meteredReader) {
	m.used -= m.held[r]
	delete(m.held, r)
}

func (r *meteredReader) Read() (bridge.Frame, error) {
	f, err := r.Reader.Read()
	if r.evicted.Load() {
		err = errMemory
	}
	return f, err
}

func (r *meteredReader) Close() error {
	r.memory.mu.Lock()
	r.memory.forget(r)
	r.memory.mu.Unlock()
	return r.Reader.Close()
}
