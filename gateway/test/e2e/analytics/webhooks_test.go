//go:build e2e && linux

package analytics_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// outageReceiver is a webhook receiver that checks the order of messages. It closes
// every connection until up is set.
type outageReceiver struct {
	*httptest.Server
	t *testing.T

	mu    sync.Mutex // guards the fields below
	up    bool
	tried int
	seen  map[string]bool // webhook-ids
	last  map[string]int  // number of the last message, by room
}

func startOutageReceiver(t *testing.T) *outageReceiver {
	t.Helper()
	a := &outageReceiver{t: t, seen: map[string]bool{}, last: map[string]int{}}
	a.Server = httptest.NewServer(a)
	t.Cleanup(a.Close)
	return a
}

func (a *outageReceiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.tried++
	if !a.up || err != nil {
		panic(http.ErrAbortHandler) // net/http closes the connection
	}
	verifier, err := standardwebhooks.NewWebhook(fixture.WebhookSecret)
	if err == nil {
		err = verifier.Verify(body, r.Header)
	}
	if err != nil {
		a.t.Errorf("invalid signature on %s: %v", body, err)
	}
	id := r.Header.Get("webhook-id")
	if a.seen[id] {
		return
	}
	a.seen[id] = true
	var e events.Event
	var message events.Message
	if err := json.Unmarshal(body, &e); err != nil {
		a.t.Errorf("%s: %v", body, err)
	}
	if e.Type != events.MessageSent {
		a.t.Errorf("got %s, which --webhook-events excludes", e.Type)
		return
	}
	if err := json.Unmarshal(e.Data, &message); err != nil {
		a.t.Errorf("%s: %v", body, err)
	}
	if n, err := strconv.Atoi(message.Text); err != nil || n != a.last[e.Room]+1 {
		a.t.Errorf("%s: %q came after %d", e.Room, message.Text, a.last[e.Room])
	}
	a.last[e.Room]++
}

func (a *outageReceiver) state() (tried, accepted int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.tried, len(a.seen)
}

// postMessages posts the messages numbered from to to in each room, and waits until
// backlog events are on disk.
func postMessages(t *testing.T, b *gatewaytest.Binary, rooms []string, from, to, backlog int) {
	t.Helper()
	for n := from; n <= to; n++ {
		for _, room := range rooms {
			resp, err := http.Post(b.URL+"/v1/rooms/"+room+"/messages", "application/json", strings.NewReader(fmt.Sprintf(`{"text":"%d"}`, n)))
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close() // only the status matters
			if resp.StatusCode != http.StatusCreated {
				t.Fatalf("%s: got %s", room, resp.Status)
			}
		}
	}
	testwait.Eventually(t, "the events are on disk", func() bool { return webhookBacklog(t, b) >= backlog })
}

// webhookBacklog returns the number of undelivered events on the node's disk.
func webhookBacklog(t *testing.T, b *gatewaytest.Binary) int {
	t.Helper()
	resp, err := http.Get(b.URL + "/v1/webhooks")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }() // read to its end
	var page struct{ Items []fixture.WebhookItem }
	if err := json.NewDecoder(resp.Body).Decode(&page); err != nil || len(page.Items) != 1 {
		t.Fatalf("got %+v, %v", page, err)
	}
	return page.Items[0].Backlog
}

// TestE2EWebhooksSurvive kills the node twice while the receiver is down. Every event
// must then arrive, signed and in order per room.
func TestE2EWebhooksSurvive(t *testing.T) {
	t.Parallel()
	a, dir, rooms := startOutageReceiver(t), t.TempDir(), []string{"garden", "hall", "attic"}
	secrets := filepath.Join(dir, "secrets")
	fixture.WriteFile(t, secrets, fixture.WebhookSecret+"\n")
	options := gatewaytest.BinaryOptions{Flags: []string{
		"--data", filepath.Join(dir, "data"), "--webhook-url", a.URL, "--webhook-secret-file", secrets, "--webhook-events", "message",
	}}
	kill := func(b *gatewaytest.Binary) {
		t.Helper()
		_ = b.Process.Stop(syscall.SIGKILL, testwait.HangGuard) // the exit status reports the signal
	}
	startTime := time.Now()
	first := gatewaytest.StartBinary(t, options)
	postMessages(t, first, rooms, 1, 15, 45)
	kill(first)
	second := gatewaytest.StartBinary(t, options)
	postMessages(t, second, rooms, 16, 20, 60)
	testwait.Eventually(t, "three attempts have failed", func() bool { tried, _ := a.state(); return tried >= 3 })
	kill(second)
	if _, accepted := a.state(); accepted != 0 {
		t.Errorf("got %d accepted events during the outage, want 0", accepted)
	}
	third := gatewaytest.StartBinary(t, options)
	if n := webhookBacklog(t, third); n != 60 {
		t.Errorf("%d events wait after the second kill, want 60", n)
	}
	a.mu.Lock()
	a.up = true
	a.mu.Unlock()
	up := time.Now()
	testwait.Eventually(t, "all arrive", func() bool { _, accepted := a.state(); return accepted == 60 })
	for _, room := range rooms {
		if a.last[room] != 20 {
			t.Errorf("%s: the last is %d, want 20", room, a.last[room])
		}
	}
	testwait.Eventually(t, "the backlog is empty", func() bool { return webhookBacklog(t, third) == 0 })
	t.Logf("down %v and killed twice: 60 events %v after it was up", up.Sub(startTime).Round(time.Millisecond), time.Since(up).Round(time.Millisecond))
	if err := third.Stop(); err != nil {
		t.Error(err)
	}
}
