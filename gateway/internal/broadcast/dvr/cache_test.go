package dvr

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestCacheSharesLoads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, loads := newCache[string, int](3*entryOverhead, nil), 0
		get := func(ctx context.Context, key string) (int, error) {
			return c.get(ctx, key, func() (loaded[int], error) {
				loads++
				time.Sleep(time.Second)
				return loaded[int]{value: loads, lifetime: time.Minute}, ctx.Err()
			})
		}
		// The first request ends during its load, so one of the others loads again.
		var requests sync.WaitGroup
		leaving, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		requests.Go(func() { _, _ = get(leaving, "a") })
		synctest.Wait()
		for range 10 {
			requests.Go(func() {
				if got, err := get(t.Context(), "a"); got != 2 || err != nil {
					t.Errorf("got load %d and %v, want the second", got, err)
				}
			})
		}
		requests.Wait()
		for i, step := range []struct {
			key  string
			want int
		}{{"b", 3}, {"c", 4}, {"a", 2}, {"d", 5}, {"a", 2}, {"b", 6}} {
			if got, _ := get(t.Context(), step.key); got != step.want {
				t.Errorf("step %d: got load %d, want %d", i, got, step.want)
			}
		}
		time.Sleep(time.Minute)
		c.expire()
		if c.size != 0 || len(c.entries) != 0 {
			t.Errorf("got %d entries of %d bytes, want all expired", len(c.entries), c.size)
		}
	})
}
