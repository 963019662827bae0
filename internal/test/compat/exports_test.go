//go:build linux

package compat

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

const kafkaTopic = "sluice.events"

// exports holds exported analytics events by their ID.
type exports struct {
	Kafka   map[string]kafkaRecord `json:"kafka"`
	Parquet map[string]any         `json:"parquet"`
}

type kafkaRecord struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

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

// collectExports returns what a node exports to a new broker and store while runNode runs.
func collectExports(t *testing.T, runNode func(broker, store string)) exports {
	t.Helper()
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, kafkaTopic))
	must(t, err)
	defer broker.Close()
	store := t.TempDir()
	runNode(broker.ListenAddrs()[0], store)
	return exports{readTopic(t, broker), readParquet(t, store)}
}

func readTopic(t *testing.T, broker *kfake.Cluster) map[string]kafkaRecord {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.ConsumeTopics(kafkaTopic))
	must(t, err)
	defer client.Close()
	records := map[string]kafkaRecord{}
	for left := broker.PartitionInfos(kafkaTopic)[0].HighWatermark; left > 0; {
		fetches := client.PollFetches(t.Context())
		must(t, fetches.Err())
		for _, r := range fetches.Records() {
			var event struct{ ID string }
			must(t, json.Unmarshal(r.Value, &event))
			records[event.ID] = kafkaRecord{string(r.Key), string(r.Value)}
			left--
		}
	}
	return records
}

// readParquet returns the rows of all files in a store, as JSON would decode them.
func readParquet(t *testing.T, store string) map[string]any {
	t.Helper()
	rows := map[string]any{}
	must(t, filepath.WalkDir(store, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".parquet") {
			return err
		}
		reader := parquet.NewReader(bytes.NewReader(readFile(t, path)))
		defer reader.Close()
		for {
			row, decoded := object{}, object{}
			if err := reader.Read(&row); errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return err
			}
			text, err := json.Marshal(row)
			must(t, err)
			must(t, json.Unmarshal(text, &decoded))
			rows[decoded["id"].(string)] = decoded
		}
	}))
	return rows
}
