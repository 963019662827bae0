package gateway

import (
	"cmp"
	"context"
	"path/filepath"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/kafka"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
)

// openKafka starts the export to Kafka.
func openKafka(g *Gateway) (feature, error) {
	if len(g.cfg.KafkaBrokers) == 0 {
		return feature{}, nil
	}
	target := g.cfg.kafkaTarget()
	credentials, err := target.Credentials()
	if err != nil {
		return feature{}, err
	}
	if !canPreview(g.cfg.kafkaFiles()...) { // a pipe cannot be read again
		target.Credentials = func() (kafka.Credentials, error) { return credentials, nil }
	}
	exporter, err := kafka.Open(kafka.Config{
		Target: target, Path: filepath.Join(g.cfg.Data, "kafka.db"), SharedSpace: g.recordingSpace.left,
		MaxBytes: int64(cmp.Or(g.cfg.KafkaOutboxSize, defaultKafkaOutboxSize)), Log: g.log.With("sink", "kafka"),
	})
	if err != nil {
		return feature{}, err
	}
	return feature{
		onAnalytics: exporter.Put,
		collect:     func(out metrics.Sink) { collectKafka(out, exporter.Stats()) },
		flush: func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, g.cfg.exportStopTimeout())
			defer cancel()
			if err := exporter.Close(ctx); err != nil {
				g.log.Error("the Kafka outbox cannot be closed", "err", err)
			}
		},
	}, nil
}

func collectKafka(out metrics.Sink, s kafka.Stats) {
	var oldest time.Duration
	if !s.Oldest.IsZero() {
		oldest = time.Since(s.Oldest)
	}
	metrics.Counter(out, "sluice_analytics_dropped_total", "Analytics events that were lost because a queue or the disk was full.", s.Dropped, "sink", "kafka")
	metrics.Counter(out, "sluice_kafka_sent_total", "Analytics events that Kafka acknowledged.", s.Sent)
	metrics.Counter(out, "sluice_kafka_rejected_total", "Analytics events that were skipped because Kafka refused their size or content.", s.Rejected)
	metrics.Counter(out, "sluice_kafka_disk_errors_total", "Failed writes of the Kafka outbox.", s.FailedWrites)
	metrics.Gauge(out, "sluice_kafka_backlog", "Analytics events queued on disk for Kafka.", s.Records)
	metrics.Gauge(out, "sluice_kafka_backlog_bytes", "Size of the events queued on disk for Kafka.", s.Bytes)
	metrics.Gauge(out, "sluice_kafka_oldest_seconds", "Age of the oldest event queued for Kafka; 0 if there is none.", oldest.Seconds())
	metrics.Bool(out, "sluice_kafka_failing", "1 if the last attempt to reach Kafka failed.", s.Failing)
}
