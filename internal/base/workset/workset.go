// Package workset provides a set of names that wait for a worker goroutine.
package workset

import (
	"context"
	"sync"
)

// Set collects names without blocking the producer. A name that is added several
// times before the worker takes it is returned once, so the worker must act on the
// current state and not on individual changes. Set is safe for concurrent use.
type Set struct {
	wake chan struct{} // capacity 1

	mu    sync.Mutex // guards names
	names map[string]struct{}
}

// New returns an empty Set.
func New() *Set { return &Set{wake: make(chan struct{}, 1), names: map[string]struct{}{}} }

// Add adds a name and wakes the worker.
func (s *Set) Add(name string) {
	s.mu.Lock()
	s.names[name] = struct{}{}
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Run calls handle for each name that is added, until ctx is done. handle may call Add.
// A worker that also waits for other events uses Wake and Take instead.
func (s *Set) Run(ctx context.Context, handle func(name string)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		for name := range s.Take() {
			handle(name)
		}
	}
}

// Wake returns a channel that receives a value after a call of Add.
func (s *Set) Wake() <-chan struct{} { return s.wake }

// Take empties the set and returns its names.
func (s *Set) Take() map[string]struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	names := s.names
	s.names = map[string]struct{}{}
	return names
}
