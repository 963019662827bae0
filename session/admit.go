package session

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"
)

// Limits on the offers that a node handles concurrently (RFC 9725 section 5). Admission
// by node load happens earlier, in package load, before the offer is read.
const (
	// admitWait is how long an offer may wait for a slot. A prompt refusal is more
	// useful than an answer more than a second after the POST.
	admitWait = time.Second
	// maxWaiting limits the number of waiting offers, each of at most negotiate.MaxBody
	// bytes.
	maxWaiting = 2048
	// admitSmoothing is the inverse weight of one offer in the moving average of the
	// handling time.
	admitSmoothing = 16
	// Limits on sessions that have not connected yet. A publisher's PeerConnection
	// costs about ten times as much as a viewer.
	maxNewPublishers = 512
	maxNewViewers    = 8192
)

// admission paces a burst of offers to the rate at which the machine can answer them.
type admission struct {
	slots    chan struct{}
	waiting  atomic.Int64
	wait     time.Duration
	meanTime atomic.Int64 // moving average of the time a slot is held, in nanoseconds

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
	a.slots, a.wait = make(chan struct{}, 2*runtime.GOMAXPROCS(0)), admitWait
	a.publishers.limit, a.viewers.limit = maxNewPublishers, maxNewViewers
}

func (a *admission) counts(r Role) *roleCounts {
	if r == RolePublisher {
		return &a.publishers
	}
	return &a.viewers
}

// Admit reserves a slot for answering one offer, waiting if all slots are in use. The
// caller must call release when it has answered. Admit returns ErrTooMany if the role
// has too many unconnected sessions or no slot becomes free in time, and does not wait
// if the expected wait is already too long.
func (t *Table) Admit(ctx context.Context, r Role) (release func(), err error) {
	a := &t.admission
	if c := a.counts(r); c.unconnected.Load() >= c.limit {
		return nil, ErrTooMany
	}
	select {
	case a.slots <- struct{}{}:
		return a.start(), nil
	default:
	}
	defer a.waiting.Add(-1)
	if ahead := a.waiting.Add(1); ahead > maxWaiting || a.expectedWait(ahead) > a.wait {
		return nil, ErrTooMany
	}
	timeout := time.NewTimer(a.wait)
	defer timeout.Stop()
	select {
	case a.slots <- struct{}{}:
		return a.start(), nil
	case <-timeout.C:
	case <-t.quit:
	case <-ctx.Done():
	}
	return nil, ErrTooMany
}

// start times the use of a slot that the caller has acquired, and returns the function
// that releases it.
func (a *admission) start() (release func()) {
	started := time.Now()
	return func() {
		mean := a.meanTime.Load()
		// A concurrent update may be lost, which is acceptable for an estimate.
		a.meanTime.Store(mean + (int64(time.Since(started))-mean)/admitSmoothing)
		<-a.slots
	}
}

// expectedWait estimates how long it takes to answer the given number of offers.
func (a *admission) expectedWait(offers int64) time.Duration {
	return time.Duration(offers * a.meanTime.Load() / int64(cap(a.slots)))
}
