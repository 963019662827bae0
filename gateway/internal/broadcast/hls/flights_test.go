package hls

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// blockedFetch counts its calls, which return when release is closed.
type blockedFetch struct {
	calls, canceled atomic.Int64
	release         chan struct{}
}

func (b *blockedFetch) fetch(ctx context.Context) (*Response, error) {
	b.calls.Add(1)
	select {
	case <-b.release:
		return &Response{Generation: "g"}, nil
	case <-ctx.Done():
		b.canceled.Add(1)
		return nil, ctx.Err()
	}
}

func TestFlightsShareOneFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, b, key := newFlights(), &blockedFetch{release: make(chan struct{})}, flightKey{segment(1), fromOwner}
		first, leave := context.WithCancel(t.Context())
		var waiters sync.WaitGroup
		waiters.Go(func() { _, _ = f.do(first, key, b.fetch) })
		synctest.Wait()
		for range 99 {
			waiters.Go(func() {
				if response, err := f.do(t.Context(), key, b.fetch); response == nil {
					t.Errorf("got %v, want the response", err)
				}
			})
		}
		synctest.Wait()
		leave() // the request that started the fetch
		synctest.Wait()
		close(b.release)
		waiters.Wait()
		if b.calls.Load() != 1 || f.waiting() != 0 || len(f.active) != 0 {
			t.Errorf("got %d fetches, %d waiters and %d flights, want 1, 0 and 0", b.calls.Load(), f.waiting(), len(f.active))
		}
	})
}

func TestFlightsEnd(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(*flights, context.CancelFunc)
		want error
	}{
		"the last waiter leaves": {func(_ *flights, leave context.CancelFunc) { leave() }, context.Canceled},
		"the node stops":         {func(f *flights, _ context.CancelFunc) { f.close() }, errStopping},
		"the source hangs":       {func(*flights, context.CancelFunc) { time.Sleep(maxWait) }, context.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, b, result := newFlights(), &blockedFetch{}, make(chan error, 1)
				ctx, leave := context.WithCancel(t.Context())
				defer leave()
				go func() {
					_, err := f.do(ctx, flightKey{Request: segment(1)}, b.fetch)
					result <- err
				}()
				synctest.Wait()
				c.end(f, leave)
				synctest.Wait()
				if err := <-result; !errors.Is(err, c.want) || b.canceled.Load() != 1 {
					t.Errorf("got %v and %d canceled fetches, want %v and 1", err, b.canceled.Load(), c.want)
				}
			})
		})
	}
}
