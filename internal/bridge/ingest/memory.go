package ingest

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/sluicemedia/sluice/internal/bridge"
)

// minMemory lets one connection reach the limits of its protocol.
const minMemory = 3 * bridge.MaxFrameSize

var errMemory = fmt.Errorf("%w: the node's memory for incomplete frames is used up, and this stream holds the most", bridge.ErrMalformed)

// memory limits what all readers together hold of incomplete frames. Beyond the limit, the
// reader that holds the most is closed.
type memory struct {
	limit int64

	mu   sync.Mutex // guards the fields below
	used int64
	held map[*meteredReader]int64
}

type meteredReader struct {
	bridge.Reader
	memory  *memory
	evicted atomic.Bool
}

// meter returns a reader that counts until it is closed.
func (m *memory) meter(r bridge.Reader) bridge.Reader {
	metered, ok := r.(bridge.Metered)
	if !ok {
		return r
	}
	reader := &meteredReader{Reader: r, memory: m}
	m.mu.Lock()
	m.held[reader] = 0
	m.mu.Unlock()
	metered.Meter(func(change int) {
		if largest := m.charge(reader, int64(change)); largest != nil {
			largest.evicted.Store(true)
			_ = largest.Close()
		}
	})
	return reader
}

// charge returns the reader that must give way, if any. One is enough: it holds at least the change.
func (m *memory) charge(r *meteredReader, change int64) (largest *meteredReader) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, open := m.held[r]; !open {
		return nil
	}
	m.held[r] += change
	if m.used += change; m.used <= m.limit {
		return nil
	}
	for other, size := range m.held {
		if size > m.held[largest] {
			largest = other
		}
	}
	m.forget(largest)
	return largest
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
