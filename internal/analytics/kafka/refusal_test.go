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

// A topic that refuses every event is an outage, not a series of bad events.
func TestTopicRefusesEverything(t *testing.T) {
	t.Parallel()
	for _, refusal := range []*kerr.Error{kerr.InvalidRecord, kerr.MessageTooLarge, kerr.RecordListTooLarge} {
		for _, count := range []int{1, 100} {
			t.Run(refusal.Message, func(t *testing.T) {
				t.Parallel()
				broker := startBroker(t, kfake.SeedTopics(2, topic))
				fault := refuseBatches(broker, refusal, func(kmsg.RecordBatch) bool { return true })
				cfg, log := testConfig(t, broker.ListenAddrs()...)
				x, stop := open(t, cfg)
				put(x, 0, count)
				testwait.Eventually(t, "the cause is logged", func() bool { return log.Count(refusal.Message) > 0 })
				failing := x.Stats().Failing
				stop()
				if s := x.Stats(); !failing || s.Records != count || s.Rejected != 0 || log.Count("cause=refused") != 1 {
					t.Fatalf("got %+v, want an outage with %d events kept", s, count)
				}
				fault.Remove()
				_, stop = open(t, cfg)
				stop()
				wantEvents(t, broker, 0, count)
			})
		}
	}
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

func TestCompression(t *testing.T) {
	t.Parallel()
	for name, codec := range map[string]int16{"none": 0, "gzip": 1, "": 2, "snappy": 2, "lz4": 3, "zstd": 4} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			broker := startBroker(t, kfake.SeedTopics(1, topic))
			// A batch that compression would not shrink is sent as it is.
			refuseBatches(broker, kerr.UnsupportedForMessageFormat, func(b kmsg.RecordBatch) bool { return b.Attributes&7 != 0 && b.Attributes&7 != codec })
			cfg, log := testConfig(t, broker.ListenAddrs()...)
			cfg.Compression = "gzip"
			if name == "gzip" {
				cfg.Compression = "snappy"
			}
			if err := cfg.Probe(t.Context()); err == nil || Diagnose(err).Name != "compression" {
				t.Errorf("the probe got %v, want the cause compression", err)
			}
			x, stop := open(t, cfg)
			put(x, 0, 100)
			testwait.Eventually(t, "the setting is logged", func() bool { return log.Count("--kafka-compression") > 0 })
			stop()

			cfg.Compression = name
			if err := cfg.Probe(t.Context()); err != nil {
				t.Errorf("the probe got %v, want no error", err)
			}
			_, stop = open(t, cfg)
			stop()
			wantEvents(t, broker, 0, 100)
		})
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
