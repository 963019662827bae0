package hls

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

const (
	maxClips, maxClipsPerAddress = 8, 2

	// A request for a byte range looks for a place every rangePoll, for up to rangeWait. A response is
	// idle if one write has taken rangeIdle.
	rangePoll, rangeIdle, rangeWait = 100 * time.Millisecond, 500 * time.Millisecond, 10 * time.Second
)

// clipPlace is a clip that is being written.
type clipPlace struct {
	holder fairshare.Holder
	room   string
	tenant string // of the room; "" if it has none
	isLong bool
	cancel context.CancelFunc

	isRange      bool                      // the client has asked for a byte range, so it can resume
	blockedSince atomic.Pointer[time.Time] // nil between writes
}

func (p *clipPlace) isIdle() bool {
	since := p.blockedSince.Load()
	return since != nil && time.Since(*since) >= rangeIdle
}

// clipShares counts clips by their clients, and by the rooms and tenants that they come from.
type clipShares struct{ clients, rooms fairshare.Shares }

func (s *clipShares) add(p *clipPlace) {
	s.clients.Add(p.holder)
	s.rooms.Add(p.source())
}

func (s *clipShares) of(p *clipPlace) int { return s.clients.Of(p.holder) + s.rooms.Of(p.source()) }

func (p *clipPlace) source() fairshare.Holder {
	return fairshare.Holder{Credential: p.tenant, Identity: p.room}
}

// clipLimiter limits the clips that are being written. The zero value is ready.
type clipLimiter struct {
	mu     sync.Mutex // guards places
	places []*clipPlace
}

// await is take, but lets a byte range wait for the client's other ranges, or replace one that is
// idle. A player opens a new one for each seek, and stops reading when its buffer is full.
func (l *clipLimiter) await(ctx context.Context, p *clipPlace) error {
	for start := time.Now(); ; {
		ranges := l.rangesBefore(p) // first, because one may end at any time
		err := l.take(p)
		if err == nil || len(ranges) == 0 || time.Since(start) >= rangeWait {
			return err
		}
		if i := slices.IndexFunc(ranges, (*clipPlace).isIdle); i >= 0 {
			ranges[i].cancel()
			l.release(ranges[i])
		} else if retry.Sleep(ctx, rangePoll) != nil {
			return errGone
		}
	}
}

// rangesBefore returns the other byte ranges of a client that asks for one, the oldest first.
func (l *clipLimiter) rangesBefore(p *clipPlace) (ranges []*clipPlace) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, other := range l.places {
		if p.isRange && other.isRange && other.holder == p.holder {
			ranges = append(ranges, other)
		}
	}
	return ranges
}

// take adds a place. If all are taken, it cancels the newest clip of a client and room that have more.
func (l *clipLimiter) take(p *clipPlace) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var shares clipShares
	shares.add(p)
	ofAddress, hasLong := 0, false
	for _, other := range l.places {
		shares.add(other)
		hasLong = hasLong || other.isLong && other.holder.Credential == p.holder.Credential
		if other.holder.Subnet == p.holder.Subnet {
			ofAddress++
		}
	}
	switch {
	case ofAddress >= maxClipsPerAddress:
		return problem.Newf("overloaded", "This address is downloading %d clips already. Retry when one has finished.", maxClipsPerAddress)
	case p.isLong && hasLong:
		return problem.Newf("overloaded", "This node is writing another clip of more than 10 minutes for these credentials. Retry when it has finished.")
	case len(l.places) < maxClips:
		l.places = append(l.places, p)
		return nil
	}
	victim := 0
	for i, other := range l.places {
		if shares.of(other) >= shares.of(l.places[victim]) {
			victim = i
		}
	}
	// One more clip of an address is not enough, or equal callers would end each other's.
	const margin = 2
	if shares.of(l.places[victim]) <= shares.of(p)+margin {
		return problem.Newf("overloaded", "This node is writing %d clips already.", maxClips)
	}
	l.places[victim].cancel()
	l.places = append(slices.Delete(l.places, victim, victim+1), p)
	return nil
}

func (l *clipLimiter) release(p *clipPlace) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.places = slices.DeleteFunc(l.places, func(other *clipPlace) bool { return other == p })
}
