package remote

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

const (
	// maxPlaces limits the connections of a node's sources and destinations that carry no media yet.
	maxPlaces = 256
	// patience is how long a task waits for a place before it says so, and may displace another.
	patience = time.Second
)

// place is one attempt to connect.
type place struct {
	holder   fairshare.Holder // its Identity is the room, so that the rooms of one creator share too
	failures int              // of the attempts before it
	displace func()           // ends the attempt; it must not wait
	granted  chan struct{}
}

// places shares maxPlaces between creators and their rooms. The zero value is empty.
type places struct {
	mu            sync.Mutex // guards the fields below
	held, waiting []*place   // oldest first
}

// take waits until p has a place or ctx is done. It calls late if that takes longer than
// patience. The caller calls release in either case.
func (ps *places) take(ctx context.Context, p *place, late func()) error {
	p.granted = make(chan struct{})
	ps.mu.Lock()
	ps.waiting = append(ps.waiting, p)
	if len(ps.held) < maxPlaces {
		ps.grant(p)
	}
	ps.mu.Unlock()
	for timeout := time.After(patience); ; {
		select {
		case <-p.granted:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout:
			if displaced := ps.takeFromLargest(p); displaced != nil {
				displaced.displace()
			} else {
				late()
			}
		}
	}
}

// takeFromLargest gives p the oldest place of the largest holder, and returns the attempt that has
// lost it, or nil. A room that has a place waits for more, so that the cameras of a node that
// starts do not interrupt each other.
func (ps *places) takeFromLargest(p *place) *place {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if slices.ContainsFunc(ps.held, func(other *place) bool { return other.holder == p.holder }) {
		return nil
	}
	shares := ps.shares()
	shares.Add(p.holder)
	largest := slices.MaxFunc(ps.held, func(a, b *place) int { return shares.Of(a.holder) - shares.Of(b.holder) })
	if shares.Of(largest.holder) <= shares.Of(p.holder) {
		return nil
	}
	ps.held = without(ps.held, largest)
	ps.grant(p)
	return largest
}

// release ends p's wait, or passes its place to the waiting attempt with the smallest share. It
// may be called again.
func (ps *places) release(p *place) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.held, ps.waiting = without(ps.held, p), without(ps.waiting, p)
	if len(ps.held) == maxPlaces || len(ps.waiting) == 0 {
		return
	}
	shares := ps.shares()
	ps.grant(slices.MinFunc(ps.waiting, func(a, b *place) int {
		return cmp.Or(shares.Of(a.holder)-shares.Of(b.holder), a.failures-b.failures)
	}))
}

// grant requires ps.mu.
func (ps *places) grant(p *place) {
	ps.held, ps.waiting = append(ps.held, p), without(ps.waiting, p)
	close(p.granted)
}

// shares requires ps.mu.
func (ps *places) shares() (shares fairshare.Shares) {
	for _, p := range ps.held {
		shares.Add(p.holder)
	}
	return shares
}

func without(list []*place, p *place) []*place {
	return slices.DeleteFunc(list, func(other *place) bool { return other == p })
}
