package gateway

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
)

// The sinks of analytics events wait at the same time, and only after the source has flushed.
func TestSinksFlushTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		source := feature{flush: func(context.Context) { time.Sleep(time.Second) }}
		sink := feature{onAnalytics: func(schema.Event) {}, flush: func(context.Context) {
			if got := time.Since(start); got != time.Second {
				t.Errorf("a sink began after %v, want 1s", got)
			}
			time.Sleep(time.Minute)
		}}
		features{sink, sink, source, {}}.flush(t.Context())
		if got := time.Since(start); got != time.Minute+time.Second {
			t.Errorf("took %v, want 1m1s", got)
		}
	})
}
