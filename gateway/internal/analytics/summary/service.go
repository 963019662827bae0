package summary

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/rollup"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

const (
	maxRunning = 2  // summaries that a node builds at once, and reads of its store
	maxWaiting = 16 // summaries that wait for their turn

	peerTimeout    = 5 * time.Second  // for another node's part
	summaryTimeout = 12 * time.Second // including the wait; less than the HTTP server's write timeout
)

var errTimeout = problem.Newf("too-many-queries", "The summary took more than %v. Retry, or choose a shorter range.", summaryTimeout)

// Result is the summary of a cluster.
type Result struct {
	rollup.Summary
	// Unreachable lists the members that did not respond. Copies of their figures are counted.
	Unreachable []string `json:"unreachable"`
	// Advice explains the causes of drops and trouble that occur in the totals.
	Advice map[string]advice `json:"advice"`
}

type advice struct {
	Title     string `json:"title"`
	Publisher string `json:"publisher"`
	Viewer    string `json:"viewer"`
}

// Service builds summaries, and reads this node's store for those of other nodes.
type Service struct {
	cfg Config

	// Reads have slots of their own, because two nodes may wait for each other's part.
	admitted, running, reading semaphore
}

// part asks one node for its part of a summary.
type part struct {
	Query rollup.Query `json:"query"`
	Scope access.Scope `json:"scope"`
}

// NewService returns a Service, and registers its calls with cfg.RPC.
func NewService(cfg Config) *Service {
	s := &Service{
		cfg:      cfg,
		admitted: make(semaphore, maxRunning+maxWaiting), running: make(semaphore, maxRunning), reading: make(semaphore, maxRunning),
	}
	cfg.RPC.HandleQuery(pathOrigins, cfg.serveOrigins)
	noderpc.HandleStream(cfg.RPC, pathQuery, func(ctx context.Context, p part, send func(*rollup.Partial) error) error {
		partial, err := s.read(ctx, p)
		if err != nil {
			return err
		}
		return send(partial)
	})
	return s
}

// Summarize returns the figures of the rooms in scope.
func (s *Service) Summarize(ctx context.Context, r Request, scope access.Scope) (*Result, error) {
	select {
	case s.admitted <- struct{}{}:
		defer s.admitted.release()
	default:
		return nil, problem.New("too-many-queries")
	}
	ctx, cancel := context.WithTimeout(ctx, summaryTimeout)
	defer cancel()
	sum, unreachable, err := s.collect(ctx, part{rollup.Query{From: r.From, To: r.To, Room: r.Room, By: r.By}, scope})
	if ctx.Err() != nil { // which makes all peers look unreachable
		return nil, errTimeout
	}
	if err != nil {
		return nil, err
	}
	result := &Result{Summary: sum.Summary(), Unreachable: unreachable, Advice: make(map[string]advice)}
	if excess := len(result.Items) - r.Limit; excess > 0 {
		if slices.Contains(intervals, r.By) {
			result.Items = result.Items[excess:] // the latest
		}
		result.Items, result.Truncated = result.Items[:r.Limit], true
	}
	for _, causes := range []map[string]int64{result.Totals.DropCauses, result.Totals.TroubleCauses} {
		for cause := range causes {
			if a, known := diagnosis.Cause(cause).Advice(); known {
				result.Advice[cause] = advice{a.Title, a.Publisher, a.Viewer}
			}
		}
	}
	return result, nil
}

// collect reads each origin from one holder. It starts again without a holder that fails,
// and with whole days if the holders have kept different minutes.
func (s *Service) collect(ctx context.Context, p part) (sum *rollup.Partial, unreachable []string, err error) {
	if err := s.running.acquire(ctx); err != nil {
		return nil, nil, err
	}
	defer s.running.release()
	held, err := s.cfg.survey(ctx, s.cfg.Node.Registry.Members())
	if err != nil {
		return nil, nil, err
	}
	for ctx.Err() == nil {
		partials, failed := s.readAll(ctx, p, held.assign())
		if err := failed[s.cfg.Node.ID]; err != nil {
			return nil, nil, err
		}
		for node, err := range failed {
			s.cfg.Log.Debug("node did not respond to a query", "node", node, "err", err)
			delete(held, node)
		}
		if len(failed) > 0 || !p.Query.Days && widen(&p.Query, partials) {
			continue
		}
		for _, partial := range partials[1:] {
			if err := partials[0].Merge(partial); err != nil {
				return nil, nil, fmt.Errorf("merge roll-ups: %w", err)
			}
		}
		return partials[0], held.missing(s.cfg.Node.Registry.Members()), nil
	}
	return nil, nil, ctx.Err()
}

// widen reports whether the partials cover different ranges. It then changes q to the
// whole days that include them all.
func widen(q *rollup.Query, partials []*rollup.Partial) bool {
	first := partials[0]
	if !slices.ContainsFunc(partials, func(p *rollup.Partial) bool {
		return !p.From.Equal(first.From) || !p.To.Equal(first.To) || p.Resolution != first.Resolution
	}) {
		return false
	}
	q.From = slices.MinFunc(partials, func(a, b *rollup.Partial) int { return a.From.Compare(b.From) }).From
	q.To = slices.MaxFunc(partials, func(a, b *rollup.Partial) int { return a.To.Compare(b.To) }).To
	q.Days = true
	return true
}

// readAll reads the origins that are assigned to each node, concurrently. This node is
// always read, so that there is a result without any origin.
func (s *Service) readAll(ctx context.Context, p part, assigned map[string][]string) (partials []*rollup.Partial, failed map[string]error) {
	assigned[s.cfg.Node.ID] = append([]string{}, assigned[s.cfg.Node.ID]...) // nil would mean all
	failed = make(map[string]error)
	var mu sync.Mutex // guards partials and failed
	var wg sync.WaitGroup
	for node, origins := range assigned {
		own := p
		own.Query.Origins = origins
		wg.Go(func() {
			partial, err := s.readFrom(ctx, node, own)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed[node] = err
			} else {
				partials = append(partials, partial)
			}
		})
	}
	wg.Wait()
	return partials, failed
}

func (s *Service) readFrom(ctx context.Context, node string, p part) (partial *rollup.Partial, err error) {
	if node == s.cfg.Node.ID {
		return s.read(ctx, p)
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	err = noderpc.Stream(ctx, s.cfg.RPC, node, pathQuery, p, func(response *rollup.Partial) { partial = response })
	if err == nil && partial == nil {
		err = errors.New("the response is empty")
	}
	return partial, err
}

// read queries this node's store.
func (s *Service) read(ctx context.Context, p part) (*rollup.Partial, error) {
	if err := s.reading.acquire(ctx); err != nil {
		return nil, err
	}
	defer s.reading.release()
	if !p.Scope.IsAll() {
		p.Query.Allow = p.Scope.Contains
	}
	return s.cfg.Store.Query(ctx, p.Query)
}

type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s semaphore) release() { <-s }
