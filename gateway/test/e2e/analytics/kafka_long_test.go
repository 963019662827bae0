//go:build e2e && long && linux

package analytics_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// sessionEvent identifies the start or the summary of a session.
type sessionEvent struct {
	session string
	kind    schema.Type
}

func TestE2EKafkaOutageAndKill(t *testing.T) {
	t.Parallel()
	killDuringKafkaOutage(t)
}

// killDuringKafkaOutage kills and restarts a node while the broker is down. Then kcat reads every
// event that was in the outbox at the kill, in order per room. It returns how long the restarted
// node takes to stop.
func killDuringKafkaOutage(t *testing.T) (stopTime time.Duration) {
	t.Helper()
	const rooms = 4
	dataDir, brokerData := t.TempDir(), kfake.DataDir(t.TempDir())
	broker := fixture.StartKafka(t, brokerData)
	address := broker.ListenAddrs()[0]
	options := gatewaytest.BinaryOptions{Flags: []string{"--turn", "off", "--data", dataDir, "--kafka-brokers", address}}
	node := gatewaytest.StartBinary(t, options)
	codec := gatewaytest.Codecs()[0]
	for i := range rooms {
		gatewaytest.Publish(t, node.URL, fmt.Sprint("room", i), 5, codec)
		fixture.WaitLive(t, node.URL, fmt.Sprint("room", i))
	}
	var want []sessionEvent
	watch := func(viewers int) {
		ticker := time.NewTicker(50 * time.Millisecond) // below the request limits
		defer ticker.Stop()
		for i := range viewers {
			<-ticker.C
			v := gatewaytest.View(t, node.URL, fmt.Sprint("room", i%rooms), codec)
			id := session.PublicID(path.Base(v.Session.Location()))
			want = append(want, sessionEvent{id, schema.SessionStarted}, sessionEvent{id, schema.SessionSummary})
			fixture.NextFrame(t, v)
			v.Close(t)
		}
	}
	watch(rooms)
	testwait.Eventually(t, "events arrive before the outage", func() bool { return fixture.KafkaRecordCount(broker) > 0 })

	broker.Close()
	watch(25)
	awaitOutageLog := func(b *gatewaytest.Binary) {
		testwait.Eventually(t, "the outage is logged", func() bool { return countLogged(b, "export to Kafka fails") > 0 })
	}
	awaitOutageLog(node)
	awaitOutbox(t, node, dataDir)
	if err := node.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	<-node.Done()
	restarted := gatewaytest.StartBinary(t, options)
	awaitOutageLog(restarted)
	broker = fixture.StartKafka(t, brokerData, kfake.Ports(int(netip.MustParseAddrPort(address).Port())))
	testwait.Eventually(t, "the export resumes", func() bool { return countLogged(restarted, "Kafka has resumed") == 1 })
	testwait.Eventually(t, "the outbox is empty", func() bool { return harness.Metric(t, restarted, "sluice_kafka_backlog") == 0 })
	stopping := time.Now()
	if err := restarted.Stop(); err != nil {
		t.Errorf("Stop: %v", err)
	}
	stopTime = time.Since(stopping)
	if before, after := countLogged(node, "export to Kafka fails"), countLogged(restarted, "export to Kafka fails"); before != 1 || after != 1 {
		t.Errorf("the outage was logged %d times before the kill and %d times after it, want once each", before, after)
	}

	got := readSessionEvents(t, address)
	for _, e := range want {
		if !got[e] {
			t.Errorf("%+v is lost", e)
		}
	}
	return stopTime
}

// awaitOutbox waits until all events so far are on disk. The outbox keeps their order, so it is
// enough that a later one is in its file, and that another commit has followed.
func awaitOutbox(t *testing.T, node *gatewaytest.Binary, dataDir string) {
	t.Helper()
	gatewaytest.Publish(t, node.URL, "last-room", 5, gatewaytest.Codecs()[0])
	testwait.Eventually(t, "the last room is in the outbox", func() bool {
		outbox, err := os.ReadFile(filepath.Join(dataDir, "kafka.db"))
		return err == nil && bytes.Contains(outbox, []byte("last-room"))
	})
	backlog := harness.Metric(t, node, "sluice_kafka_backlog")
	gatewaytest.Publish(t, node.URL, "another-room", 5, gatewaytest.Codecs()[0])
	testwait.Eventually(t, "the outbox grows", func() bool { return harness.Metric(t, node, "sluice_kafka_backlog") > backlog })
}

func countLogged(b *gatewaytest.Binary, text string) int {
	return strings.Count(strings.Join(b.Output(), "\n"), text)
}

// readSessionEvents reads the topic with kcat. An ID ends with the event's number in its run
// of the node: those must have no gap, and must rise in each room apart from repetitions.
func readSessionEvents(t *testing.T, broker string) map[sessionEvent]bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testwait.HangGuard)
	defer cancel()
	out, err := exec.CommandContext(ctx, gatewaytest.Tool(t, "kcat"), "-C", "-b", broker, "-t", fixture.KafkaTopic, "-e", "-q", "-f", `%k %s\n`).Output()
	if err != nil {
		t.Fatalf("kcat: %v", err)
	}
	got, ids := map[sessionEvent]bool{}, map[string]bool{}
	latest, highest := map[string]int{}, map[string]int{} // by run and room; by run
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(line, " ")
		var e schema.Event
		if err := json.Unmarshal([]byte(value), &e); err != nil || key != e.Room {
			t.Fatalf("record %s: %v", line, err)
		}
		if ids[e.ID] {
			continue
		}
		run := strings.TrimRight(e.ID, "0123456789")
		n, _ := strconv.Atoi(e.ID[len(run):])
		if n <= latest[run+key] {
			t.Errorf("%s: got event %d after %d", key, n, latest[run+key])
		}
		ids[e.ID], got[sessionEvent{e.Session, e.Type}] = true, true
		latest[run+key], highest[run] = n, max(highest[run], n)
	}
	want := 0
	for _, n := range highest {
		want += n
	}
	if len(ids) != want {
		t.Errorf("got %d events, want %d without a gap", len(ids), want)
	}
	t.Logf("kcat read %d records with %d different events", strings.Count(string(out), "\n"), len(ids))
	return got
}
