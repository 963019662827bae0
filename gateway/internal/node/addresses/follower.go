// Package addresses follows the addresses at which clients reach a node: those of its
// interfaces, and those that its names resolve to.
package addresses

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
)

// readTimeout limits one read of a Source.
const readTimeout = 15 * time.Second

// ReadFunc returns the present addresses of a Source. last is the previous result, which it must not modify.
type ReadFunc func(ctx context.Context, last []netip.Addr) ([]netip.Addr, error)

// Source is one origin of addresses.
type Source struct {
	Name     string        // for the log
	Port     uint16        // of all its addresses; 0 stands for the media port
	Interval time.Duration // between reads; 0 if the addresses never change
	Read     ReadFunc
}

// Follower holds the last addresses of some sources. It is safe for concurrent use.
type Follower struct {
	sources []Source

	mu    sync.Mutex     // guards found
	found [][]netip.Addr // by source
}

// New reads each source once, and returns the first error.
func New(ctx context.Context, sources []Source) (*Follower, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	f := &Follower{sources: sources}
	for _, s := range sources {
		found, err := s.Read(ctx, nil)
		if err != nil {
			return nil, err
		}
		f.found = append(f.found, found)
	}
	return f, nil
}

// Present returns the distinct addresses in the order of their sources.
func (f *Follower) Present() (all []netip.AddrPort) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, found := range f.found {
		for _, a := range found {
			if candidate := netip.AddrPortFrom(a, f.sources[i].Port); !slices.Contains(all, candidate) {
				all = append(all, candidate)
			}
		}
	}
	return all
}

// Run reads the sources until ctx is done, each on its own goroutine, so that a slow one delays
// no other. It calls onChange, one call at a time, with the new result of Present.
func (f *Follower) Run(ctx context.Context, onChange func([]netip.AddrPort), log *slog.Logger) {
	var readers sync.WaitGroup
	defer readers.Wait()
	changed := make(chan struct{}, 1)
	reported := f.Present()
	for i, s := range f.sources {
		if s.Interval > 0 {
			readers.Go(func() { f.follow(ctx, i, changed, log) })
		}
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
		if present := f.Present(); !slices.Equal(present, reported) {
			reported = present
			onChange(present)
		}
	}
}

// follow reads one source until ctx is done. A read that fails or finds nothing keeps the last addresses.
func (f *Follower) follow(ctx context.Context, i int, changed chan<- struct{}, log *slog.Logger) {
	s := f.sources[i]
	last := f.found[i] // only this goroutine writes it
	hasFailed := false
	for retry.Sleep(ctx, s.Interval) == nil {
		readCtx, cancel := context.WithTimeout(ctx, readTimeout)
		found, err := s.Read(readCtx, last)
		cancel()
		if err != nil && !hasFailed && ctx.Err() == nil {
			log.Warn("cannot read the node's addresses, so it keeps the last ones", "source", s.Name, "err", err)
		}
		hasFailed = err != nil
		if hasFailed || len(found) == 0 || isSameSet(found, last) {
			continue
		}
		last = found
		f.mu.Lock()
		f.found[i] = found
		f.mu.Unlock()
		select {
		case changed <- struct{}{}:
		default:
		}
	}
}

// isSameSet ignores the order, which many DNS servers rotate.
func isSameSet(a, b []netip.Addr) bool {
	sorted := func(list []netip.Addr) []netip.Addr {
		return slices.Compact(slices.SortedFunc(slices.Values(list), netip.Addr.Compare))
	}
	return slices.Equal(sorted(a), sorted(b))
}
