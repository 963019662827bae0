package gateway

import (
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/rollup"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/summary"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/api/control"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
)

// rollupsStopTimeout limits the hand-over, which takes up to 10 s, and the last write.
const rollupsStopTimeout = 12 * time.Second

// openRollups opens the roll-ups and serves their summary. A node that cannot open them
// still serves media.
func openRollups(g *Gateway) (feature, error) {
	handler := &control.Analytics{Access: g.access}
	f := feature{routes: func(*api.Locator) []api.Route { return handler.Routes() }}
	if g.cfg.Analytics == "off" {
		return f, nil
	}
	var dropped atomic.Int64
	collectDropped := func(out metrics.Sink) {
		metrics.Counter(out, "sluice_analytics_dropped_total", "Analytics events that were lost because a queue or the disk was full.", dropped.Load(), "sink", "rollups")
	}
	store, err := rollup.Open(rollup.Config{
		Path: filepath.Join(g.cfg.Data, "analytics.db"), Keep: g.cfg.AnalyticsKeep, KeepMinutes: g.cfg.AnalyticsKeepMinutes,
		MaxSize: int64(g.cfg.AnalyticsKeepSize), Logger: g.log, OnDrop: func(events int) { dropped.Add(int64(events)) },
	})
	if err != nil {
		g.log.Error("failed to open the roll-ups, analytics are off until the next start", "err", err)
		f.onAnalytics, f.collect = func(schema.Event) { dropped.Add(1) }, collectDropped
		return f, nil
	}
	cfg := summary.Config{Store: store, Node: g.node, RPC: g.rpc, Log: g.log}
	handler.Service = summary.NewService(cfg)
	replicator := summary.NewReplicator(cfg)
	f.run, f.apply = replicator.Run, replicator.Apply
	f.onAnalytics = func(e schema.Event) {
		store.Put(e)
		replicator.Notify()
	}
	f.flush = func(ctx context.Context) {
		replicator.HandOver(ctx)
		if err := store.Close(); err != nil {
			g.log.Warn("failed to close the roll-ups", "err", err)
		}
	}
	f.limitStop(rollupsStopTimeout, func() {
		g.log.Warn("roll-ups may be missing on other nodes and on disk: the disk is unresponsive")
	})
	f.collect = func(out metrics.Sink) {
		collectDropped(out)
		replicator.Collect(out)
		stats := store.Stats()
		metrics.Gauge(out, "sluice_analytics_rollup_bytes", "Size of the roll-ups on this node's disk, including copies from other nodes.", stats.Size)
		metrics.Counter(out, "sluice_analytics_rollup_write_errors_total", "Failed disk writes of the roll-ups.", stats.WriteErrors)
	}
	return f, nil
}

// limitStop keeps a hung disk from blocking the node's stop. If f.flush takes longer than
// timeout, it calls onTimeout and abandons both f.flush and f.run.
func (f *feature) limitStop(timeout time.Duration, onTimeout func()) {
	abandoned := make(chan struct{})
	await := func(ctx context.Context, fn func(context.Context)) {
		done := make(chan struct{})
		go func() { defer close(done); fn(ctx) }()
		select {
		case <-done:
		case <-abandoned:
		}
	}
	run, flush := f.run, f.flush
	abandon := sync.OnceFunc(func() { onTimeout(); close(abandoned) })
	f.run = func(ctx context.Context) { await(ctx, run) }
	f.flush = func(ctx context.Context) {
		defer time.AfterFunc(timeout, abandon).Stop()
		await(ctx, flush)
	}
}
