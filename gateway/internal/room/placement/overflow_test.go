package placement

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestStalledNodeLeavesTimeForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d declines
		accepts := func(ctx context.Context, r overflowRequest) bool {
			if r.Node == "stalled" {
				<-ctx.Done()
			}
			return ctx.Err() == nil
		}
		for i, want := range []time.Duration{askTimeout, 0, askTimeout} {
			start := time.Now()
			search, cancel := context.WithTimeout(t.Context(), overflowTimeout)
			found := !d.ask(search, overflowRequest{Node: "stalled"}, false, accepts) && d.ask(search, overflowRequest{Node: "free"}, false, accepts)
			cancel()
			if got := time.Since(start); !found || got != want {
				t.Errorf("search %d: got %v after %v, want the free node after %v", i, found, got, want)
			}
			time.Sleep(stallMemory / 2)
		}
	})
}
