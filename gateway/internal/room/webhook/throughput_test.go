package webhook_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// Ten thousand pending events in a thousand rooms do not need a goroutine each.
func TestLargeBacklog(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		r := newReceiver(t)
		r.respondWith(status(http.StatusServiceUnavailable))
		o := open(t, fastConfig(t, r.server.URL))
		before := runtime.NumGoroutine()
		for n := 1; n <= 10; n++ {
			for room := range 1000 {
				o.Put(event("room-"+itoa(room), n))
			}
		}
		if err := o.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		if s := endpointStatus(t, o); s.Backlog != 10_000 {
			t.Errorf("got %d pending events, want 10000", s.Backlog)
		}
		if more := runtime.NumGoroutine() - before; more > 100 {
			t.Errorf("got %d more goroutines, want at most 100", more)
		}
		r.respondWith(nil)
		testwait.Eventually(t, "they begin to arrive", func() bool { return endpointStatus(t, o).Sent >= 1000 })
		if more := runtime.NumGoroutine() - before; more > 100 {
			t.Errorf("got %d more goroutines during delivery, want at most 100", more)
		}
		r.checkOrder()
	})
}

// BenchmarkEvents puts ten thousand events in a hundred rooms, and waits until a local
// receiver has accepted them and the backlog is empty.
func BenchmarkEvents(b *testing.B) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	defer server.Close()
	cfg := webhook.DefaultConfig()
	cfg.Path, cfg.URLs, cfg.Secrets = filepath.Join(b.TempDir(), "webhooks.db"), []string{server.URL}, []webhook.Secret{make([]byte, 32)}
	cfg.Log = slog.New(slog.DiscardHandler)
	o, err := webhook.Open(cfg)
	if err != nil {
		b.Fatal(err)
	}
	defer func() {
		if err := o.Close(); err != nil {
			b.Error(err)
		}
	}()
	const count = 10_000
	var putting, storing time.Duration
	for b.Loop() {
		start := time.Now()
		for n := range count {
			o.Put(event("room-"+itoa(n%100), n))
		}
		putting += time.Since(start)
		if err := o.Sync(b.Context()); err != nil {
			b.Fatal(err)
		}
		storing += time.Since(start)
		for left := 1; left > 0; {
			list, err := o.Endpoints()
			if err != nil {
				b.Fatal(err)
			}
			left = list[0].Backlog
			runtime.Gosched()
		}
	}
	rounds := float64(b.N) * count
	b.ReportMetric(float64(putting.Nanoseconds())/rounds, "ns/put")
	b.ReportMetric(rounds/storing.Seconds(), "stored/s")
	b.ReportMetric(rounds/b.Elapsed().Seconds(), "delivered/s")
}
