package calls

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

const (
	// maxFinishedBytes limits the finished calls of one caller. At the highest rate, only calls of
	// more than 1.6 KiB each reach it.
	maxFinishedBytes = 512 << 10
	// purgeWindow is the time between the end of a call's retention and the expiry of its entry.
	// The registry keeps an expired entry for another hour and refuses to delete it, so the nodes
	// delete it in this window.
	purgeWindow = 10 * time.Second
)

// finished holds the finished calls that are still in the registry.
type finished struct {
	mu    sync.Mutex // guards the fields below
	calls map[string]finishedCall
	bytes map[string]int // by caller
}

type finishedCall struct {
	caller  string
	size    int
	purge   time.Time // when this node deletes it
	expires time.Time
}

func newFinished() *finished {
	return &finished{calls: map[string]finishedCall{}, bytes: map[string]int{}}
}

func (f *finished) add(id string, c finishedCall) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, known := f.calls[id]; !known {
		f.calls[id] = c
		f.bytes[c.caller] += c.size
	}
}

func (f *finished) get(id string) (c finishedCall, known bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c, known = f.calls[id]
	return c, known
}

func (f *finished) remove(id string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := f.calls[id]
	delete(f.calls, id)
	f.bytes[c.caller] -= c.size
	if f.bytes[c.caller] == 0 {
		delete(f.bytes, c.caller)
	}
}

func (f *finished) bytesOf(caller string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.bytes[caller]
}

// retain counts a finished call against its caller until it is purged. The node that placed it
// acts first, as for timeouts.
func (s *Service) retain(r *record, e cluster.Entry) {
	c := finishedCall{caller: r.caller(), size: len(e.Value), purge: e.Expires.Add(-purgeWindow), expires: e.Expires}
	if r.Node != s.cfg.Node {
		c.purge = c.purge.Add(takeoverDelay)
	}
	s.finished.add(r.ID, c)
	s.timers.set(r.ID, time.Until(c.purge))
}

// purge deletes a finished call whose retention is over. It returns the time until then, or 0.
func (s *Service) purge(ctx context.Context, id string) (time.Duration, error) {
	c, known := s.finished.get(id)
	if left := time.Until(c.purge); !known || left > 0 {
		return max(left, 0), nil
	}
	if time.Now().Before(c.expires) {
		if err := s.cfg.Registry.DeleteEntry(ctx, cluster.Request{}, table, id); err != nil && !errors.Is(err, cluster.ErrNotFound) {
			return 0, fmt.Errorf("calls: delete a finished call: %w", err)
		}
	}
	s.finished.remove(id)
	return 0, nil
}
