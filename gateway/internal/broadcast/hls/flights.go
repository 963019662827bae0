package hls

import (
	"context"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// maxWait limits one fetch. It is longer than any wait of a packager.
const maxWait = 60 * time.Second

var (
	errStopping       = problem.New("stopping")
	errTooManyWaiters = problem.Newf("overloaded", "Too many HLS requests are waiting on this node.")
)

// flights lets equal requests wait for one fetch. Unlike singleflight, it cancels a fetch
// when its last waiter has left, so the limit on requests in progress also limits the fetches.
type flights struct {
	running sync.WaitGroup

	mu      sync.Mutex // guards the fields below, and flight.waiters
	active  map[flightKey]*flight
	waiters int
	closed  bool
}

// flightKey includes the source, because a fetch may only wait for one that is nearer to
// the packager. Two nodes that take each other for the source would deadlock otherwise.
type flightKey struct {
	Request
	source source
}

type flight struct {
	cancel  context.CancelFunc
	waiters int

	done     chan struct{} // closed when the fields below are set
	response *Response
	err      error
}

func newFlights() *flights { return &flights{active: map[flightKey]*flight{}} }

// do returns the result of fetch, or of the fetch that is already running for the key.
func (f *flights) do(ctx context.Context, key flightKey, fetch func(context.Context) (*Response, error)) (*Response, error) {
	x, err := f.join(ctx, key, fetch)
	if err != nil {
		return nil, err
	}
	defer f.leave(key, x)
	select {
	case <-x.done:
		return x.response, x.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (f *flights) join(ctx context.Context, key flightKey, fetch func(context.Context) (*Response, error)) (*flight, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil, errStopping
	}
	x := f.active[key]
	if x == nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxWait)
		x = &flight{cancel: cancel, done: make(chan struct{})}
		f.active[key] = x
		f.running.Go(func() {
			defer cancel()
			response, err := fetch(ctx)
			f.finish(key, x, response, err)
		})
	}
	x.waiters++
	f.waiters++
	return x, nil
}

func (f *flights) finish(key flightKey, x *flight, response *Response, err error) {
	f.mu.Lock()
	if f.active[key] == x {
		delete(f.active, key)
	}
	if err != nil && f.closed {
		err = errStopping
	}
	f.mu.Unlock()
	x.response, x.err = response, err
	close(x.done)
}

func (f *flights) leave(key flightKey, x *flight) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.waiters--
	x.waiters--
	if x.waiters == 0 && f.active[key] == x {
		delete(f.active, key)
		x.cancel()
	}
}

func (f *flights) waiting() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.waiters
}

// close cancels all fetches and waits for them.
func (f *flights) close() {
	f.mu.Lock()
	f.closed = true
	for _, x := range f.active {
		x.cancel()
	}
	f.mu.Unlock()
	f.running.Wait()
}
