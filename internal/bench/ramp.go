package bench

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// maxReasons limits the number of distinct failure reasons in a report.
const maxReasons = 8

// joinResults collects the outcomes of the joins of a step.
type joinResults struct {
	mu             sync.Mutex // guards the fields below
	viewers        []*viewer
	refused        int
	withRetryAfter int // refusals that carried Retry-After
	refusals       histogram
	failed         int
	reasons        map[string]int
}

// record adds the outcome and the duration of one join.
func (a *joinResults) record(v *viewer, elapsed time.Duration, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil {
		a.viewers = append(a.viewers, v)
		return
	}
	if refused, ok := errors.AsType[*refusedError](err); ok {
		a.refused++
		if refused.retryAfter != "" {
			a.withRetryAfter++
		}
		a.refusals.add(elapsed)
		return
	}
	a.failed++
	if a.reasons == nil {
		a.reasons = map[string]int{}
	}
	reason := err.Error()
	if _, known := a.reasons[reason]; !known && len(a.reasons) == maxReasons {
		reason = "other reasons"
	}
	a.reasons[reason]++
}

// failures returns the failure reasons, most frequent first.
func (a *joinResults) failures() []Failure {
	var all []Failure
	for reason, n := range a.reasons {
		all = append(all, Failure{reason, n})
	}
	slices.SortFunc(all, func(x, y Failure) int {
		return cmp.Or(cmp.Compare(y.Count, x.Count), cmp.Compare(x.Reason, y.Reason))
	})
	return all
}

// grow joins n viewers and returns when every join has succeeded or failed.
func (g *generator) grow(ctx context.Context, n int) *joinResults {
	a := &joinResults{}
	var all sync.WaitGroup
	defer all.Wait()
	slots := make(chan struct{}, g.config.Parallel)
	begin := time.Now()
	for i := range n {
		if g.config.Ramp > 0 && wait(ctx, time.Until(begin.Add(time.Duration(float64(i)/g.config.Ramp*float64(time.Second))))) != nil {
			return a
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return a
		}
		all.Go(func() {
			defer func() { <-slots }()
			g.join(ctx, a)
		})
	}
	return a
}

// join joins one viewer and records the outcome in a.
func (g *generator) join(ctx context.Context, a *joinResults) {
	g.mu.Lock()
	number := g.joined
	g.joined++
	g.mu.Unlock()
	opCtx, cancel := context.WithTimeout(ctx, g.config.JoinTimeout)
	defer cancel()
	start := time.Now()
	// The streams get their viewers in turn, and each has its share of the sampled ones.
	stream, nth := number%g.config.streams(), number/g.config.streams()
	v, err := g.joiner.join(opCtx, g.config.endpoint(g.config.WHEP, stream), number, (stream+nth)%g.config.Sample == 0)
	if err != nil && ctx.Err() != nil {
		return // the run was cancelled, which is not a failed join
	}
	a.record(v, time.Since(start), err)
}

// replace replaces the oldest viewers with new ones, at rate per second, until ctx is
// done.
func (g *generator) replace(ctx context.Context, rate float64) *joinResults {
	a := &joinResults{}
	var all sync.WaitGroup
	slots := make(chan struct{}, g.config.Parallel)
	tick := time.NewTicker(time.Duration(float64(time.Second) / rate))
	defer tick.Stop()
	// A join in progress may finish after the measurement has ended.
	joining := context.WithoutCancel(ctx)
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			all.Wait()
			return a
		}
		select {
		case slots <- struct{}{}:
		default:
			continue // the server does not keep up with the rate
		}
		all.Go(func() {
			defer func() { <-slots }()
			for _, v := range g.fleet.removeOldest(1) {
				a.recordLeave(g.joiner.leave(joining, v))
			}
			g.join(joining, a)
		})
	}
}

// recordLeave counts a failure to delete the session of a replaced viewer.
func (a *joinResults) recordLeave(err error) {
	if err != nil {
		a.record(nil, 0, err)
	}
}
