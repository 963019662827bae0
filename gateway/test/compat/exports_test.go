//go:build linux

package compat

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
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
