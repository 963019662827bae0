//go:build e2e && long

package analytics_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os/exec"
	"path"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/analytics/schema"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/session"
)

// sessionEvent identifies the start or the summary of a session.
type sessionEvent struct {
	session string
	kind    schema.Type
}

// The broker is down for a minute, and the node is killed and restarted meanwhile. Then kcat
// reads every event that was older than a second at the kill, in order per room.
func TestE2EKafkaOutageAndKill(t *testing.T) {
	const outage, killAfter, grace, rooms = time.Minute, 30 * time.Second, time.Second, 4
	brokerData := kfake.DataDir(t.TempDir())
	broker := fixture.StartKafka(t, brokerData)
	address := broker.ListenAddrs()[0]
	options := gatewaytest.BinaryOptions{Flags: []string{"--turn", "off", "--data", t.TempDir(), "--kafka-brokers", address}}
	node := gatewaytest.StartBinary(t, options)
	codec := gatewaytest.Codecs()[0]
	for i := range rooms {
		gatewaytest.Publish(t, node.URL, fmt.Sprint("room", i), 5, codec)
		fixture.WaitLive(t, node.URL, fmt.Sprint("room", i))
	}
	seen := map[sessionEvent]time.Time{} // when a client knew that the event had happened
	watchFor := func(d time.Duration) {
		ticker := time.NewTicker(50 * time.Millisecond) // below the request limits
		defer ticker.Stop()
		for i, start := 0, time.Now(); time.Since(start) < d; i++ {
			<-ticker.C
			v := gatewaytest.View(t, node.URL, fmt.Sprint("room", i%rooms), codec)
			id := session.PublicID(path.Base(v.Session.Location()))
			seen[sessionEvent{id, schema.SessionStarted}] = time.Now()
			fixture.NextFrame(t, v)
			v.Close(t)
			seen[sessionEvent{id, schema.SessionSummary}] = time.Now()
		}
	}
	watchFor(2 * time.Second)
	testwait.Eventually(t, "events arrive before the outage", func() bool { return fixture.KafkaRecordCount(broker) > 0 })

	broker.Close()
	down := time.Now()
	watchFor(killAfter)
	killed := time.Now()
	if err := node.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	<-node.Done()
	restarted := gatewaytest.StartBinary(t, options)
	<-time.After(time.Until(down.Add(outage)))
	broker = fixture.StartKafka(t, brokerData, kfake.Ports(int(netip.MustParseAddrPort(address).Port())))
	up := time.Now()
	testwait.Eventually(t, "the export resumes", func() bool { return countLogged(restarted, "Kafka has resumed") == 1 })
	t.Logf("the export resumed %v after the broker", time.Since(up))
	stopping := time.Now()
	if err := restarted.Stop(); err != nil || time.Since(stopping) > 2*time.Second {
		t.Errorf("Stop: got %v after %v", err, time.Since(stopping))
	}
	if before, after := countLogged(node, "export to Kafka fails"), countLogged(restarted, "export to Kafka fails"); before != 1 || after != 1 {
		t.Errorf("the outage was logged %d times before the kill and %d times after it, want once each", before, after)
	}

	got := readSessionEvents(t, address)
	var required int
	var oldestLost time.Duration
	for e, at := range seen {
		age := killed.Sub(at)
		if age > grace {
			required++
		}
		if !got[e] {
			oldestLost = max(oldestLost, age)
		}
	}
	t.Logf("%d of %d events were older than %v at the kill; the oldest lost one was %v old", required, len(seen), grace, oldestLost)
	if oldestLost > grace || required < 50 {
		t.Errorf("want at least 50 such events, and none of them lost")
	}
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
