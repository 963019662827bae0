//go:build e2e && linux

package compat

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

// TestExportOutboxes runs in real time: queued events do not expire, and the exporters need timers.
func TestExportOutboxes(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, release string) {
		t.Helper()
		dir, want := unpack(t, release), readExpected(t, release).Exports
		if want == nil {
			return // the release had no exports
		}
		got := collectExports(t, func(broker, store string) {
			t.Run("node", func(t *testing.T) { // the node stops when the subtest ends
				cfg := nodeConfig(t, dir)
				cfg.KafkaBrokers, cfg.AnalyticsStore = []string{broker}, store
				cfg.Admin, cfg.AnalyticsStoreInterval = "127.0.0.1:0", time.Second
				n := gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(testlog.Output(t), nil)))
				gatewaytest.Eventually(t, "the outboxes are empty", func() bool {
					_, body := request{"GET", "/metrics", "", ""}.send(t, n.AdminURL())
					isZero := func(metric string) bool { return strings.Contains(string(body), "\n"+metric+" 0\n") }
					return isZero("sluice_kafka_backlog") && isZero("sluice_parquet_backlog_events") && !isZero("sluice_parquet_files_total")
				})
			})
		})
		for id, record := range want.Kafka {
			if got.Kafka[id] != record {
				t.Errorf("Kafka record %s:\n got %v\nwant %v", id, got.Kafka[id], record)
			}
		}
		for id, row := range want.Parquet {
			if !includes(got.Parquet[id], row) {
				t.Errorf("Parquet row %s:\n got %v\nwant %v", id, got.Parquet[id], row)
			}
		}
	})
}
