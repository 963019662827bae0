//go:build e2e

package limits_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/diskqueue"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// While the receiver is down, sessions that open and close at once fill the outbox. Its limits
// are lower than a node's, which no setting changes.
func sharedWebhookOutbox(t *testing.T) {
	h := fixture.NewWebhookReceiver(t)
	h.Set(http.StatusServiceUnavailable, fixture.WebhookSecret)
	cfg := webhook.DefaultConfig()
	cfg.Path, cfg.URLs, cfg.Log = filepath.Join(t.TempDir(), "webhooks.db"), []string{h.URL}, slog.New(slog.DiscardHandler)
	cfg.MaxBytes, cfg.DeadBytes, cfg.MinWait, cfg.MaxWait = 64<<10, 16<<10, 10*time.Millisecond, 10*time.Millisecond
	var err error
	cfg.Secrets, err = webhook.ParseSecrets(strings.NewReader(fixture.WebhookSecret))
	if err != nil {
		t.Fatal(err)
	}
	outbox, err := webhook.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer outbox.Close()
	hub := events.NewHub(events.Config{Sink: outbox.Put})
	if _, err := hub.Send("quiet", events.Draft{Text: "hello"}); err != nil {
		t.Fatal(err)
	}
	for i := range 500 {
		s := events.Session{Session: fmt.Sprint(i), Role: "viewer"}
		hub.Publish("loud", events.SessionJoined, s)
		hub.Publish("loud", events.SessionLeft, s)
	}
	testwait.Eventually(t, "the outbox overflows", func() bool {
		list, err := outbox.Endpoints()
		return err == nil && list[0].Dropped > 0
	})
	h.Set(http.StatusNoContent, fixture.WebhookSecret)
	testwait.Eventually(t, "the other room's message arrives", func() bool { return h.AcceptedID(events.MessageSent) != "" })
}

func sharedExportOutboxes(t *testing.T) {
	broker := httptest.NewUnstartedServer(http.NotFoundHandler())
	broker.Config.ConnState = closeOnAccept
	broker.Start()
	defer broker.Close()
	data, store := t.TempDir(), filepath.Join(t.TempDir(), "store")
	if err := os.Mkdir(store, 0o700); err != nil {
		t.Fatal(err)
	}
	n := fixture.Start(t, func(c *gateway.Config) {
		c.Data, c.Analytics = data, "off"
		c.KafkaBrokers, c.KafkaOutboxSize = []string{broker.Listener.Addr().String()}, 1<<20
		c.AnalyticsStore, c.AnalyticsStoreBacklog = store, 1<<20
	})
	tell := func(room string, count int) {
		for range count {
			n.TellAnalytics(schema.Event{Time: time.Now(), Type: schema.SessionSummary, Room: room, ID: strings.Repeat("x", 1000)})
		}
	}
	testwait.Eventually(t, "the store is replaced by a file", func() bool { // the exporter's check may be writing to it
		return os.RemoveAll(store) == nil && os.WriteFile(store, nil, 0o600) == nil
	})
	tell("loud", 1500)
	testwait.Eventually(t, "a Parquet batch waits for the store", func() bool {
		batches, _ := filepath.Glob(filepath.Join(data, "parquet-outbox", "batch-*"))
		return len(batches) > 0
	})
	tell("quiet", 1)
	tell("loud", 1500)
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"kafka.db", "parquet-outbox/queue.db"} {
		q, err := diskqueue.OpenQueue(diskqueue.QueueConfig{Path: filepath.Join(data, file), MaxBytes: 1 << 20, Log: slog.Default()})
		if err != nil {
			t.Fatal(err)
		}
		defer q.Close()
		records, err := q.Read(0, 1<<30)
		kept := slices.ContainsFunc(records, func(r diskqueue.Record) bool { return bytes.Contains(r.Data, []byte(`"quiet"`)) })
		if err != nil || !kept || len(records) >= 1500 {
			t.Errorf("%s: got %d records and error %v, the other room's event kept: %t", file, len(records), err, kept)
		}
	}
}

func closeOnAccept(c net.Conn, _ http.ConnState) { c.Close() }

// moderation holds what a moderator is going to remove from the room "demo".
type moderation struct {
	fixture.Room
	invite  fixture.CreatedInvite
	session string
}

func prepareModeration(b fixture.Room) moderation {
	return moderation{b, b.Invite(`{}`), b.Offer("", "/whep/demo", b.Guest("mallory"))}
}

// run requires that kicking, locking, revoking and deleting an invite all succeed.
func (m moderation) run() {
	m.T.Helper()
	m.Kick(m.session)
	m.Set(`{"locked":true}`)
	m.Call("", "POST", "/v1/revocations", "all-admin-key", `{"token_id":"one"}`)
	m.Call("", "DELETE", "/v1/rooms/demo/invites/"+m.invite.ID, "all-admin-key", "")
}

func sharedDiskFilledByWebhooks(t *testing.T) {
	h, data := fixture.NewWebhookReceiver(t), testenv.SmallDisk(t, "88m")
	h.Set(http.StatusServiceUnavailable, fixture.WebhookSecret)
	b := fixture.StartRoom(t, fixture.WithWebhook(t, h), func(c *gateway.Config) { c.Data = data })
	b.Node.TellWebhooks(fixture.RoomEvent(1, events.ProgramChanged))
	message := fmt.Sprintf(`{"text":%q,"body":%q}`, strings.Repeat("<", 4000), strings.Repeat("<", 16000))
	for i := 0; ; i++ {
		metrics := b.Node.Metrics(t)
		if !strings.Contains(metrics, "sluice_webhook_lost_total 0\n") || !strings.Contains(metrics, "sluice_webhook_disk_errors_total 0\n") {
			break
		}
		if i == 60 {
			t.Fatal("the outbox did not reach its limit")
		}
		token := fixture.Mint(t, fixture.ClaimsWith(fmt.Sprint("guest", i), "demo", auth.Subscribe))
		for range 50 {
			b.Call("", "POST", "/v1/rooms/demo/messages", token, message)
		}
	}
	if free, _ := diskspace.Free(data); free < diskspace.Reserve {
		t.Errorf("got %d MiB free, want at least %d", free>>20, diskspace.Reserve>>20)
	}
	prepareModeration(b).run()
	h.Set(http.StatusNoContent, fixture.WebhookSecret)
	b.Call("", "POST", "/v1/webhooks/test", "all-admin-key", "") // ends the backoff
	testwait.Eventually(t, "the other room's event arrives", func() bool { return h.AcceptedID(events.ProgramChanged) != "" })
	// Hundreds of large events are sent one by one, so the hang guard applies to each.
	for left := pendingWebhooks(t, b.Node); left > 0; left = pendingWebhooks(t, b.Node) {
		testwait.Eventually(t, "another event is delivered", func() bool { return pendingWebhooks(t, b.Node) < left })
	}
	testwait.Eventually(t, "the space comes back", func() bool {
		info, err := os.Stat(filepath.Join(data, "webhooks.db"))
		return err == nil && info.Size() <= 2<<20
	})
}

// pendingWebhooks returns the number of pending events of a node's only endpoint.
func pendingWebhooks(t *testing.T, n fixture.Node) int {
	t.Helper()
	_, sample, _ := strings.Cut(n.Metrics(t), "\nsluice_webhook_backlog{")
	var labels string
	var count int
	if _, err := fmt.Sscan(sample, &labels, &count); err != nil {
		t.Fatal(err)
	}
	return count
}

// Another program takes every free byte, and a tenant then creates rooms until it is refused.
func sharedDiskFilledFromOutside(t *testing.T) {
	data := testenv.SmallDisk(t, "16m")
	b := fixture.StartRoom(t, func(c *gateway.Config) { c.Data = data })
	m := prepareModeration(b)
	b.Offer("", "/whip/implicit", fixture.Mint(t, fixture.ClaimsWith("ann", "implicit", auth.Publish)))
	if err := os.WriteFile(filepath.Join(data, "filler"), make([]byte, 16<<20), 0o600); err == nil {
		t.Fatal("the disk is not full")
	}
	members := make([]string, 400)
	for i := range members {
		members[i] = fmt.Sprintf(`"%0100d"`, i)
	}
	for i := 0; ; i++ {
		body := fmt.Sprintf(`{"name":"filler%d","members":[%s]}`, i, strings.Join(members, ","))
		if a := b.Node.DoJSON(t, "POST", "/v1/rooms", "all-admin-key", body); a.StatusCode == http.StatusServiceUnavailable {
			break
		} else if a.StatusCode != http.StatusCreated {
			t.Fatalf("room %d: got %d %s", i, a.StatusCode, a.Body)
		}
	}
	m.run()
	b.Call("", "PATCH", "/v1/rooms/implicit", "all-admin-key", `{"locked":true}`)
}
