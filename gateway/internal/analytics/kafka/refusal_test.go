package kafka

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// refuseBatches makes a broker fail the produce requests with a batch for which match is true.
func refuseBatches(broker *kfake.Cluster, err *kerr.Error, match func(kmsg.RecordBatch) bool) *kfake.FaultHandle {
	return broker.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: err, Count: -1, When: func(r kmsg.Request) bool {
		for _, t := range r.(*kmsg.ProduceRequest).Topics {
			for _, p := range t.Partitions {
				var batch kmsg.RecordBatch
				if batch.ReadFrom(p.Records) == nil && match(batch) {
					return true
				}
			}
		}
		return false
	}})
}

// Invalid events do not hold up the others, even if they are many and come first.
func TestRunOfInvalidEventsIsSkipped(t *testing.T) {
	t.Parallel()
	for _, count := range []int{1, 2 * maxRefusals} {
		broker := startBroker(t, kfake.SeedTopics(2, topic))
		refuseBatches(broker, kerr.InvalidRecord, func(b kmsg.RecordBatch) bool { return bytes.Contains(b.Records, []byte("invalid")) })
		cfg, _ := testConfig(t, broker.ListenAddrs()...)
		cfg.Compression = "none"
		x, stop := open(t, cfg)
		for range count {
			invalid := event(0)
			invalid.Identity = "invalid"
			x.Put(invalid)
		}
		testwait.Eventually(t, "the export fails", func() bool { return x.Stats().Failing })
		if count > maxRefusals { // the full search must not begin before the valid events are stored
			stop()
			offline := cfg
			offline.Credentials = func() (Credentials, error) { return Credentials{}, errCredentials }
			x, stop = open(t, offline)
			put(x, 0, 20)
			stop()
			x, _ = open(t, cfg)
		} else {
			put(x, 0, 20)
		}
		testwait.Eventually(t, "the outbox is empty", func() bool {
			s := x.Stats()
			return s.Sent == 20 && s.Rejected == uint64(count) && s.Records == 0 && !s.Failing
		})
		wantEvents(t, broker, 0, 20)
	}
}

func TestProbe(t *testing.T) {
	t.Parallel()
	broker := startBroker(t, kfake.SeedTopics(1, topic))
	refuseBatches(broker, kerr.TopicAuthorizationFailed, func(kmsg.RecordBatch) bool { return true })
	cfg, _ := testConfig(t, broker.ListenAddrs()...)
	if got := Diagnose(cfg.Probe(t.Context())).Name; got != "authorization" {
		t.Errorf("without the permission to write: got %q, want authorization", got)
	}
	cfg.Brokers = []string{"example.servicebus.windows.net:9093"}
	cfg.Credentials = func() (Credentials, error) { return Credentials{}, errCredentials } // nothing is dialed
	if got := Diagnose(cfg.Probe(t.Context())).Name; got != "compression" {
		t.Errorf("Event Hubs with snappy: got %q, want compression", got)
	}
}

// An attempt may end before it has skipped all invalid events of a full batch. Those that
// are left must not be taken for an outage while the backlog has others to try.
func TestInvalidEventsAtTheEndOfAFullBatch(t *testing.T) {
	t.Parallel()
	broker := startBroker(t, kfake.SeedTopics(1, topic))
	refuseBatches(broker, kerr.InvalidRecord, func(b kmsg.RecordBatch) bool { return bytes.Contains(b.Records, []byte("invalid")) })
	cfg, _ := testConfig(t, "127.0.0.1:1")
	cfg.Compression = "none"
	cfg.Credentials = func() (Credentials, error) { return Credentials{}, errCredentials } // nothing is dialed
	x, stop := open(t, cfg)
	put(x, 0, 1)
	const count = maxRefusals + 2
	for range count {
		invalid := event(0)
		invalid.Identity = "invalid" + strings.Repeat("x", batchBytes/count)
		x.Put(invalid)
	}
	put(x, 1, 20)
	stop()

	working, _ := testConfig(t, broker.ListenAddrs()...)
	cfg.Brokers, cfg.Credentials = working.Brokers, working.Credentials
	x, _ = open(t, cfg)
	testwait.Eventually(t, "the outbox is empty", func() bool { return x.Stats().Records == 0 })
	if s := x.Stats(); s.Rejected != count {
		t.Errorf("got %+v, want %d rejected events", s, count)
	}
	wantEvents(t, broker, 0, 20)
}
