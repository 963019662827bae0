package session

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/sluicemedia/sluice/internal/base/fairqueue"
)

// Limits on the offers that a node handles concurrently (RFC 9725 section 5). Admission
// by node load happens earlier, in package load, before the offer is read.
const (
	// Limits on sessions that have not connected yet. A publisher's PeerConnection
	// costs about ten times as much as a viewer.
	maxNewPublishers = 512
	maxNewViewers    = 8192
)

// admission paces a burst of offers to the rate at which the machine can answer them.
type admission struct {
	mu      sync.Mutex // guards free and waiting
	free    int        // slots; 0 while offers are waiting
	waiting fairqueue.Queue

	publishers, viewers roleCounts
}

// roleCounts counts the sessions of one role.
type roleCounts struct {
	unconnected atomic.Int64 // answered but not yet connected
	live        atomic.Int64 // connected
	joined      atomic.Uint64
	limit       int64 // maximum of unconnected
}

func (a *admission) init() {
	a.free = 2 * runtime.GOMAXPROCS(0)
	a.publishers.limit, a.viewers.limit = maxNewPublishers, maxNewViewers
}

func (a *admission) counts(r Role) *roleCounts {
	if r == RolePublisher {
		return &a.publishers
	}
	return &a.viewers
}

// Admit reserves a slot for answering one offer, waiting for up to 2 s if all slots are in
// use. The caller must call release when it has answered. Admit returns ErrTooMany if the
// role has too many unconnected sessions, too many offers are waiting, or no slot becomes
// free in time.
func (t *Table) Admit(ctx context.Context, r Role) (release func(), err error) {
	a := &t.admission
	if c := a.counts(r); c.unconnected.Load() >= c.limit {
		return nil, ErrTooMany
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.free > 0 {
		a.free--
	} else if !a.waiting.Wait(ctx, &a.mu, false, t.quit) {
		return nil, ErrTooMany
	}
	return a.release, nil
}

// release passes a slot to the next waiting offer, or frees it.
func (a *admission) release() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.waiting.Grant() {
		a.free++
	}
}
