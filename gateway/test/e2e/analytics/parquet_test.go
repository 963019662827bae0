//go:build e2e && long && linux

package analytics_test

import (
	"bytes"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
)

// A node in a cluster has 10 s to export when it stops, which is enough on a busy machine.
func TestE2EParquetAtShutdown(t *testing.T) {
	t.Parallel()
	_, rooms := exportAtShutdown(t, "--cluster", "127.0.0.1:0", "--bootstrap-expect", "1")
	if !slices.Equal(rooms, []string{"stalled", "working"}) {
		t.Errorf("got summaries of %q, want one of each run", rooms)
	}
}

// exportAtShutdown stops a node whose bucket does not respond. When it stops again, after a run
// with the given flags, it writes the events of both runs. It returns the longer time to stop,
// and the rooms of the summaries in the bucket.
func exportAtShutdown(t *testing.T, flags ...string) (longest time.Duration, rooms []string) {
	t.Helper()
	s := storetest.Start(t)
	options := gatewaytest.BinaryOptions{
		Command: []string{"env", "AWS_ACCESS_KEY_ID=" + s.AccessKey, "AWS_SECRET_ACCESS_KEY=" + s.SecretKey, gatewaytest.Build(t)},
		Flags: []string{
			"--turn", "off", "--data", t.TempDir(),
			"--analytics-store", "s3://bucket/prefix", "--analytics-store-endpoint", strings.TrimSuffix(s.URL, "/bucket/prefix"),
		},
	}
	run := func(room string) (log string) {
		b := gatewaytest.StartBinary(t, options)
		gatewaytest.Eventually(t, "the node is ready", func() bool {
			status, _ := fixture.Get(t, http.DefaultClient, b.URL+"/readyz")
			return status == http.StatusOK
		})
		gatewaytest.Publish(t, b.URL, room, 10, gatewaytest.Codecs()[0]).Close(t)
		began := time.Now()
		err := b.Stop()
		longest = max(longest, time.Since(began))
		if err != nil {
			t.Errorf("got %v, want a clean stop", err)
		}
		return strings.Join(b.Output(), "\n")
	}
	s.Inject(func(storetest.Request) storetest.Fault { return storetest.Stall })
	if log := run("stalled"); !strings.Contains(log, "stay on disk") {
		t.Errorf("the log does not report the events that are left:\n%s", log)
	}
	s.Inject(nil)
	options.Flags = append(options.Flags, flags...)
	run("working")

	type event struct {
		Type string `parquet:"type"`
		Room string `parquet:"room,optional"`
	}
	for _, key := range s.Objects() {
		data := s.Object(key)
		events, err := parquet.Read[event](bytes.NewReader(data), int64(len(data)))
		if err != nil {
			t.Fatalf("%s: %v", key, err)
		}
		for _, e := range events {
			if e.Type == "session.summary" {
				rooms = append(rooms, e.Room)
			}
		}
	}
	slices.Sort(rooms)
	return longest, rooms
}
