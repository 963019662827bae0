package gateway

import (
	"context"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/parquet"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
)

// openParquet starts the export of Parquet files.
func openParquet(g *Gateway) (feature, error) {
	cfg := g.cfg.parquet()
	if cfg.Store == "" {
		return feature{}, nil
	}
	cfg.Log = g.log.With("sink", "parquet")
	cfg.SharedSpace = g.recordingSpace.left
	x, err := parquet.Open(cfg)
	if err != nil {
		return feature{}, settingError("analytics-store", err)
	}
	return feature{
		onAnalytics: x.Put,
		collect:     func(out metrics.Sink) { collectParquet(out, x.Stats()) },
		flush: func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, g.cfg.exportStopTimeout())
			defer cancel()
			flushErr := x.Flush(ctx)
			if n := x.Stats().Backlog; n > 0 {
				cfg.Log.Warn("analytics events stay on disk until the next start", "events", n, "err", flushErr)
			}
			if err := x.Close(); err != nil {
				cfg.Log.Error("the Parquet outbox did not close cleanly", "err", err)
			}
		},
	}, nil
}

func collectParquet(out metrics.Sink, s parquet.Stats) {
	metrics.Counter(out, "sluice_parquet_files_total", "Parquet files written to the analytics store.", s.Files)
	metrics.Counter(out, "sluice_parquet_failures_total", "Failed attempts to write to the analytics store.", s.Failures)
	metrics.Bool(out, "sluice_parquet_failing", "1 if the latest attempt to write to the analytics store failed.", s.Failing)
	metrics.Gauge(out, "sluice_parquet_backlog_events", "Analytics events that wait to be written as Parquet files.", s.Backlog)
	metrics.Counter(out, "sluice_analytics_dropped_total", "Analytics events that were lost because a queue or the disk was full.", s.Dropped, "sink", "parquet")
}
