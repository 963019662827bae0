package fairqueue_test

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairqueue"
	"github.com/sluicemedia/sluice/internal/base/fairshare"
)

// owner has a Queue, and records how each request leaves it.
type owner struct {
	mu               sync.Mutex
	queue            fairqueue.Queue
	granted, refused []string
}

func caller(ctx context.Context, host byte) context.Context {
	return fairqueue.WithHolder(ctx, fairshare.Holder{Subnet: netip.AddrFrom4([4]byte{192, 0, 2, host})})
}

// add returns when the request waits or has been refused.
func (o *owner) add(ctx context.Context, name string, full bool) {
	go func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		if o.queue.Wait(ctx, &o.mu, full, nil) {
			o.granted = append(o.granted, name)
		} else {
			o.refused = append(o.refused, name)
		}
	}()
	synctest.Wait()
}

func (o *owner) grant(n int) {
	for range n {
		o.mu.Lock()
		o.queue.Grant()
		o.mu.Unlock()
		synctest.Wait()
	}
}

func (o *owner) want(t *testing.T, granted, refused []string) {
	t.Helper()
	synctest.Wait()
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.Equal(o.granted, granted) || !slices.Equal(o.refused, refused) {
		t.Errorf("got %v granted and %v refused, want %v and %v", o.granted, o.refused, granted, refused)
	}
}

func TestOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o owner
		for _, name := range []string{"a1", "a2", "a3", "c1", "b1"} {
			o.add(caller(t.Context(), name[0]), name, false)
		}
		o.grant(6)
		o.want(t, []string{"c1", "b1", "a1", "a2", "a3"}, nil)
	})
}

func TestLargestCallerGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o owner
		for i, name := range []string{"a1", "a2", "a3", "a4", "b1", "b2", "c1", "d1"} {
			o.add(caller(t.Context(), name[0]), name, i >= 3)
		}
		o.grant(4)
		o.want(t, []string{"a1", "b1", "c1"}, []string{"a4", "a3", "b2", "a2", "d1"})
	})
}

func TestLengthIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o owner
		for range fairqueue.MaxLen {
			o.add(caller(t.Context(), 'a'), "a", false)
		}
		o.want(t, nil, nil)
		o.add(caller(t.Context(), 'a'), "one more", false)
		o.add(caller(t.Context(), 'b'), "b", false)
		o.grant(1)
		o.want(t, []string{"b"}, []string{"one more", "a"})
	})
}

func TestWaitEndsWithContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o owner
		ctx, cancel := context.WithCancel(t.Context())
		o.add(ctx, "gone", false)
		o.add(t.Context(), "stays", false)
		cancel()
		o.want(t, nil, []string{"gone"})
		o.grant(1)
		o.want(t, []string{"stays"}, []string{"gone"})
	})
}

func TestQueuesShareTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var first, second owner
		ctx := caller(t.Context(), 'a')
		first.add(ctx, "a", false)
		time.Sleep(1500 * time.Millisecond)
		first.grant(1)
		time.Sleep(time.Minute) // such as for reading the request's body
		second.add(caller(ctx, 'a'), "a", false)
		time.Sleep(499 * time.Millisecond)
		second.want(t, nil, nil)
		time.Sleep(time.Millisecond)
		second.want(t, nil, []string{"a"})
	})
}
