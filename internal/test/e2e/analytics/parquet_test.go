//go:build e2e && long && linux

package analytics_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/store/storetest"
)

// A node stops in time although its bucket does not respond. When it stops again, it writes the
// events of both runs.
func TestE2EParquetAtShutdown(t *testing.T) {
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
		gatewaytest.Publish(t, b.URL, room, 10, gatewaytest.Codecs()[0]).Close(t)
		began := time.Now()
		err := b.Stop()
		took := time.Since(began)
		t.Logf("%s: stopped in %v", room, took)
		if err != nil || took > testwait.Limit(2*time.Second) {
			t.Errorf("got %v after %v, want a clean stop within 2s", err, took)
		}
		return strings.Join(b.Output(), "\n")
	}
	s.Inject(func(storetest.Request) storetest.Fault { return storetest.Stall })
	if log := run("stalled"); !strings.Contains(log, "stay on disk") {
		t.Errorf("the log does not report the events that are left:\n%s", log)
	}
	s.Inject(nil)
	run("working")

	type event struct {
		Type string `parquet:"type"`
		Room string `parquet:"room,optional"`
	}
	var rooms []string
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
	if !slices.Equal(rooms, []string{"stalled", "working"}) {
		t.Errorf("got summaries of %q, want one of each run", rooms)
	}
}
