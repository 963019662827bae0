//go:build e2e

package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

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
