package kafka

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

const topic = "events"

func startBroker(t *testing.T, options ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	broker, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1)}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(broker.Close)
	return broker
}

func testConfig(t *testing.T, brokers ...string) (Config, *testlog.Buffer) {
	t.Helper()
	log := &testlog.Buffer{}
	return Config{
		Brokers: brokers, Topic: topic, Credentials: func() (Credentials, error) { return Credentials{}, nil },
		Path: filepath.Join(t.TempDir(), "kafka.db"), MaxBytes: 8 << 20, Log: slog.New(slog.NewTextHandler(log, nil)),
	}, log
}

// open returns an exporter and a function that closes it at most once.
func open(t *testing.T, cfg Config) (*Exporter, func()) {
	t.Helper()
	x, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	stop := sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testwait.HangGuard)
		defer cancel()
		if err := x.Close(ctx); err != nil || ctx.Err() != nil {
			t.Errorf("Close: %v, %v", err, ctx.Err())
		}
	})
	t.Cleanup(stop)
	return x, stop
}

func event(n int) schema.Event {
	return schema.Event{Version: schema.Version, ID: strconv.Itoa(n), Type: schema.SessionStarted, Node: "n1", Room: fmt.Sprint("room", n%7)}
}

func put(x *Exporter, from, to int) {
	for n := from; n < to; n++ {
		x.Put(event(n))
	}
}

// wantEvents checks that the topic holds exactly the events with the numbers from up to to,
// and those of each room in order.
func wantEvents(t *testing.T, broker *kfake.Cluster, from, to int) {
	t.Helper()
	var total int64
	for _, p := range broker.PartitionInfos(topic) {
		total += p.HighWatermark
	}
	if total != int64(to-from) {
		t.Fatalf("got %d records, want %d", total, to-from)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.ConsumeTopics(topic), kgo.DisableClientMetrics(), kgo.FetchMaxWait(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), testwait.HangGuard)
	defer cancel()
	last, partitions := map[string]int{}, map[string]int32{}
	for total > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		for r := range fetches.RecordsAll() {
			var e schema.Event
			err := json.Unmarshal(r.Value, &e)
			n, _ := strconv.Atoi(e.ID)
			if err != nil || e != event(n) || string(r.Key) != e.Room || n < from || n >= to {
				t.Fatalf("unexpected record %s: %s", r.Key, r.Value)
			}
			if previous, ok := last[e.Room]; ok && (previous >= n || partitions[e.Room] != r.Partition) {
				t.Fatalf("got event %d in partition %d after %d in %d", n, r.Partition, previous, partitions[e.Room])
			}
			last[e.Room], partitions[e.Room] = n, r.Partition
			total--
		}
	}
}

func TestCloseSendsEventsInOrder(t *testing.T) {
	t.Parallel()
	broker := startBroker(t, kfake.NumBrokers(3), kfake.AllowAutoTopicCreation())
	weakAcks := broker.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Count: -1, Observe: true, When: func(r kmsg.Request) bool {
		return r.(*kmsg.ProduceRequest).Acks != -1
	}})
	cfg, _ := testConfig(t, broker.ListenAddrs()...)
	x, stop := open(t, cfg)
	count := testwait.Size(500, 20_000)
	put(x, 0, count)
	stop()
	wantEvents(t, broker, 0, count)
	if n := weakAcks.Hits(); n > 0 {
		t.Errorf("%d requests did not wait for all replicas", n)
	}
	x, _ = open(t, cfg)
	if x.Stats().Records != 0 {
		t.Errorf("got %+v after a restart, want an empty outbox", x.Stats())
	}
}

// While one partition fails, the events stay in the outbox, and those that other partitions
// have accepted are not repeated.
func TestFailingPartition(t *testing.T) {
	t.Parallel()
	broker := startBroker(t, kfake.SeedTopics(2, topic))
	fault := broker.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Partitions: []int32{0}, Err: kerr.TopicAuthorizationFailed, Count: -1})
	cfg, log := testConfig(t, broker.ListenAddrs()...)
	x, _ := open(t, cfg)
	put(x, 0, 100)
	testwait.Eventually(t, "the cause is logged", func() bool { return log.Count("cause=authorization") > 0 })
	if s := x.Stats(); !s.Failing || s.Records < 100-int(s.Sent) || s.Sent == 100 || s.Oldest.IsZero() {
		t.Errorf("got %+v, want a backlog", s)
	}
	fault.Remove()
	put(x, 100, 200)
	testwait.Eventually(t, "all events are sent", func() bool { s := x.Stats(); return s.Sent == 200 && s.Records == 0 && !s.Failing })
	wantEvents(t, broker, 0, 200)
}

// Without the topic, the outbox keeps the newest events that fit, also across a restart.
func TestMissingTopicAndFullOutbox(t *testing.T) {
	t.Parallel()
	broker := startBroker(t)
	cfg, log := testConfig(t, broker.ListenAddrs()...)
	cfg.MaxBytes = 10 << 10
	x, stop := open(t, cfg)
	put(x, 0, 300)
	testwait.Eventually(t, "the cause is logged", func() bool { return log.Count(`cause="unknown topic"`) > 0 })
	stop() // makes another attempt
	s := x.Stats()
	if s.Dropped == 0 || s.Records+int(s.Dropped) != 300 || s.Bytes > cfg.MaxBytes {
		t.Errorf("got %+v, want 300 events kept or dropped", s)
	}
	for _, text := range []string{"cause=", "the outbox is full", "stay on this node"} {
		if n := log.Count(text); n != 1 {
			t.Errorf("%q was logged %d times, want once", text, n)
		}
	}
	if err := broker.CreateTopic(topic, 2, nil); err != nil {
		t.Fatal(err)
	}
	_, stop = open(t, cfg)
	stop()
	wantEvents(t, broker, int(s.Dropped), 300)
}

// The topic's limit is below the size of the batch, and of one event in it.
func TestRejectedEventIsSkipped(t *testing.T) {
	t.Parallel()
	broker := startBroker(t)
	if err := broker.CreateTopic(topic, 1, map[string]string{"max.message.bytes": "400"}); err != nil {
		t.Fatal(err)
	}
	cfg, log := testConfig(t, broker.ListenAddrs()...)
	x, stop := open(t, cfg)
	large := event(1)
	for n := range 500 { // does not compress well
		large.Identity += strconv.Itoa(n * n * n)
	}
	put(x, 0, 20)
	x.Put(large)
	put(x, 20, 50)
	stop()
	wantEvents(t, broker, 0, 50)
	if s := x.Stats(); s.Rejected != 1 || s.Sent != 50 || s.Records != 0 || log.Count("MESSAGE_TOO_LARGE") != 1 {
		t.Errorf("got %+v, want 50 sent and 1 rejected and logged", s)
	}
}

func TestCloseWithUnresponsiveBroker(t *testing.T) {
	t.Parallel()
	closeWithUnresponsiveBroker(t)
}

// closeWithUnresponsiveBroker checks that Close ends at its deadline and not with the failure of
// an attempt, whether the broker hangs before or after the handshake. It returns the longer time.
func closeWithUnresponsiveBroker(t *testing.T) (longest time.Duration) {
	t.Helper()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	broker := startBroker(t, kfake.SeedTopics(1, topic))
	produced := make(chan struct{})
	broker.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		close(produced)
		return nil, nil, true
	})
	for _, address := range slices.Concat(broker.ListenAddrs(), []string{silent.Addr().String()}) {
		cfg, _ := testConfig(t, address)
		x, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		put(x, 0, 10)
		<-produced
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		start := time.Now()
		err = x.Close(ctx)
		cancel()
		longest = max(longest, time.Since(start))
		if s := x.Stats(); err != nil || s.Failing || s.Records != 10 {
			t.Errorf("got %v and %+v, want 10 events kept and no failed attempt", err, s)
		}
	}
	return longest
}
