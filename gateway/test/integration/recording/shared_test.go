//go:build e2e

package recording_test

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/calls"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/room/share"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/gateway/test/inspect"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// recorderOn returns a client that may record every room.
func recorderOn(t *testing.T, n fixture.Node) fixture.RecordingClient {
	t.Helper()
	return fixture.RecordingClient{T: t, Node: n, Token: fixture.Mint(t, fixture.ClaimsWith("recorder", "*", auth.Record, auth.Admin))}
}

func tokenOf(t *testing.T, identity string) string {
	t.Helper()
	return fixture.Mint(t, fixture.ClaimsWith(identity, "demo", auth.Publish, auth.Subscribe))
}

// publishAs publishes video to a room, and waits until a recording would have some.
func publishAs(t *testing.T, n fixture.Node, path, token string) *gatewaytest.ClipPublisher {
	t.Helper()
	p := gatewaytest.PublishClips(t, n.URL()+"/whip/"+path, gatewaytest.Way{Token: token}, &recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Small)})
	time.Sleep(2 * time.Second)
	return p
}

func startRecording(a fixture.RecordingClient, room, body string) (id string) {
	a.T.Helper()
	id = fixture.Decode[fixture.RecordingJSON](a.T, a.Do(201, "POST", "/v1/rooms/"+room+"/recordings", body)).ID
	time.Sleep(2 * time.Second)
	return id
}

func awaitReady(a fixture.RecordingClient, id string) (r fixture.RecordingJSON) {
	a.T.Helper()
	testwait.Eventually(a.T, "the recording is ready", func() bool {
		r = fixture.Decode[fixture.RecordingJSON](a.T, a.Do(200, "GET", "/v1/recordings/"+id, ""))
		return r.State == recording.Ready
	})
	return r
}

func stopRecording(a fixture.RecordingClient, id string) fixture.RecordingJSON {
	a.T.Helper()
	a.Do(200, "POST", "/v1/recordings/"+id+"/stop", "")
	return awaitReady(a, id)
}

func sharedIDs(u fixture.CallUser, query string) (ids []string) {
	u.T.Helper()
	for _, r := range fixture.Decode[struct{ Items []share.Recording }](u.T, u.Request("", "GET", "/v1/me/recordings"+query, "")).Items {
		ids = append(ids, r.ID)
	}
	return ids
}

func awaitShared(u fixture.CallUser, want ...string) {
	u.T.Helper()
	testwait.Eventually(u.T, fmt.Sprint("the user's list is ", want), func() bool { return slices.Equal(sharedIDs(u, ""), want) })
}

// playShared downloads the first part of a shared recording without a token, and returns its signed path.
func playShared(u fixture.CallUser, r fixture.RecordingJSON) (signed string) {
	u.T.Helper()
	view := fixture.Decode[struct{ Parts []struct{ URL string } }](u.T, u.Request("", "GET", "/v1/me/recordings/"+r.ID, ""))
	if len(view.Parts) != len(r.Parts) {
		u.T.Fatalf("got %d parts, want %d", len(view.Parts), len(r.Parts))
	}
	signed = view.Parts[0].URL[strings.Index(view.Parts[0].URL, "/v1/"):]
	file := fixture.RecordingClient{T: u.T, Node: u.Node}.Do(200, "GET", signed, "").Body
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(file))); got != r.Parts[0].SHA256 {
		u.T.Errorf("got a file with the hash %s, want %s", got, r.Parts[0].SHA256)
	}
	return signed
}

type availableWebhook struct {
	share.Recording
	Identities, Offline []string
	webhookID           string
}

// receiveAvailable returns an option that sends the webhooks recording.available to a channel.
func receiveAvailable(t *testing.T) (<-chan availableWebhook, func(*gateway.Config)) {
	t.Helper()
	received := make(chan availableWebhook, 16)
	server := sim.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var e struct{ Data availableWebhook }
		if body, err := io.ReadAll(r.Body); err != nil || json.Unmarshal(body, &e) != nil {
			t.Errorf("got %s, %v", body, err)
		}
		e.Data.webhookID = r.Header.Get("Webhook-Id")
		received <- e.Data
	}))
	t.Cleanup(server.Close)
	withWebhook := fixture.WithWebhook(t, &fixture.WebhookReceiver{Server: server})
	return received, func(c *gateway.Config) {
		withWebhook(c)
		c.WebhookEvents = []string{string(events.RecordingAvailable)}
	}
}

// Ann publishes and goes offline. Bob only watches, and stays online on another node.
func TestSharedCallReachesItsParties(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		webhooks, withWebhook := receiveAvailable(t)
		nodes := fixture.StartNodes(t, 3, fixture.WithRecording, fixture.WithKeys(t), withWebhook)
		ann, bob, a := nodes[0].User(t, "ann"), nodes[1].User(t, "bob"), recorderOn(t, nodes[2])
		phone := bob.Connect("")
		testwait.Eventually(t, "bob is online", func() bool { return ann.IsOnline("bob") })
		call := ann.Place(`{"to":["bob"]}`, calls.Ringing)
		bobToken := bob.Enter(call, "accept")
		publisher := publishAs(t, nodes[0], call.Room+"/ann", ann.Enter(call, "join"))
		fixture.Room{T: t, Node: nodes[0]}.Offer("", "/whep/"+call.Room+"/ann", bobToken)
		if owner := nodes[0].OwnerOf(call.Room); owner != "n1" {
			t.Fatalf("got the owner %s, want one that bob is not connected to", owner)
		}
		id := startRecording(a, call.Room, `{"share":true}`)

		hungUp := time.Now()
		bob.Act("", call, "hangup")
		publisher.Close()
		phone.WaitContaining(t, "recording.available", `"recording":"`+id+`"`, `"call":"`+call.ID+`"`, "/v1/me/recordings/"+id)
		took := time.Since(hungUp) // the recording cannot have been ready before that
		t.Logf("bob was notified %v after hanging up", took)
		if took > time.Second {
			t.Errorf("got the notice after %v, want it within 1 s", took)
		}
		r := awaitReady(a, id)
		if got := <-webhooks; got.ID != id || got.webhookID != "evt_"+id+"_available" || got.Duration != r.Duration || len(got.Identities) != 2 || !slices.Equal(got.Offline, []string{"ann"}) {
			t.Errorf("got the webhook %+v, want both parties and ann offline", got)
		}
		ann.AwaitRoomDeleted(call)
		if got := ann.Connect("").Snapshot.Recordings; len(got) != 1 || got[0].ID != id {
			t.Errorf("got the snapshot %+v, want %s", got, id)
		}
		playShared(ann, r)
		playShared(bob, r)
		nodes[2].User(t, "eve").Request("recording-not-found", "GET", "/v1/me/recordings/"+id, "")

		a.Do(204, "DELETE", "/v1/recordings/"+id, "")
		awaitShared(bob)
		bob.Request("recording-not-found", "GET", "/v1/me/recordings/"+id, "")
	})
}

func TestSharedRecordingAccess(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t, fixture.WithRecording)
		a, user := recorderOn(t, b.Node), func(identity string) fixture.CallUser {
			return fixture.CallUser{T: t, Node: b.Node, Token: tokenOf(t, identity)}
		}
		kick := func(tab fixture.RoomTab) {
			b.Call("", "DELETE", "/v1/rooms/demo/participants/"+tab.ID, "moderate-key", "")
		}
		fixture.OpenRoomTab(t, b.Node, tokenOf(t, "early"), fixture.TabQuery("early"))
		publishAs(t, b.Node, "demo/ann", tokenOf(t, "ann"))
		publishAs(t, b.Node, "demo/encoder", "publish-key")
		unshared := stopRecording(a, startRecording(a, "demo", "")).ID
		id := startRecording(a, "demo", `{"share":true}`)

		fixture.OpenRoomTab(t, b.Node, tokenOf(t, "late"), fixture.TabQuery("late"))
		fixture.OpenRoomTab(t, b.Node, b.Guest("claimed"), fixture.TabQuery("claimed"))
		fixture.OpenRoomTab(t, b.Node, fixture.Mint(t, fixture.ClaimsWith("viewer", "demo", auth.Subscribe)), fixture.TabQuery("viewer"))
		b.Offer("", "/whep/demo", tokenOf(t, "viewer"))
		kick(fixture.OpenRoomTab(t, b.Node, tokenOf(t, "kicked"), fixture.TabQuery("kicked")))
		kick(fixture.OpenRoomTab(t, b.Node, b.Guest("gone"), fixture.TabQuery("gone")))
		b.Kick(b.Offer("", "/whip/demo/rude", tokenOf(t, "rude")))

		snapshot := fixture.OpenStream(t, sim.Client(t), b.Node.URL()+"/v1/rooms/demo/events", fixture.BearerOf(b.Guest("guest"))...).Next(t).Data
		if !strings.Contains(snapshot, `"share":true`) || strings.Contains(snapshot, "shared_with") {
			t.Errorf("got the snapshot %s, want share without shared_with", snapshot)
		}
		r := stopRecording(a, id)
		if got, want := slices.Sorted(slices.Values(r.SharedWith)), []string{"ann", "early", "late"}; !r.Share || !slices.Equal(got, want) {
			t.Fatalf("got share %t with %v, want %v", r.Share, got, want)
		}
		ann := user("ann")
		awaitShared(ann, id)
		for _, identity := range []string{"claimed", "viewer", "kicked", "rude"} {
			awaitShared(user(identity))
			user(identity).Request("recording-not-found", "GET", "/v1/me/recordings/"+id, "")
		}
		ann.Request("recording-not-found", "GET", "/v1/me/recordings/"+unshared, "")
		ann.Request("insufficient-scope", "GET", "/v1/recordings/"+id, "")
		b.Call("identity-required", "GET", "/v1/me/recordings/"+id, b.Guest("late"), "")
		b.Call("identity-required", "GET", "/v1/me/recordings", "publish-key", "")
		if got := ann.Request("", "GET", "/v1/me/recordings/"+id, "").Body; strings.Contains(got, "early") {
			t.Errorf("got %s, which names another participant", got)
		}

		signed, anonymous := playShared(ann, r), fixture.RecordingClient{T: t, Node: b.Node}
		query := signed[strings.Index(signed, "?"):]
		anonymous.Do(401, "GET", "/v1/recordings/"+id+query, "")
		anonymous.Do(401, "POST", "/v1/recordings/"+id+"/stop"+query, "")
		anonymous.Do(401, "DELETE", "/v1/recordings/"+id+query, "")
		anonymous.Do(401, "GET", "/v1/recordings/"+unshared+"/files/0"+query, "")

		b.Node.Revoke(t, "all-admin-key", `{"identity":"ann","room":"demo"}`)
		awaitShared(ann)
		ann.Request("recording-not-found", "GET", "/v1/me/recordings/"+id, "")
		anonymous.Do(401, "GET", signed, "")
	})
}

func TestRevokedStreamGetsNoNotice(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithRecording, fixture.WithKeys(t))
		claims := fixture.ClaimsWith("ann", "*", auth.Call)
		claims.ID = "phone"
		a, phone := recorderOn(t, n), fixture.CallUser{T: t, Node: n, Token: fixture.Mint(t, claims)}.Connect("")
		publishAs(t, n, "demo", tokenOf(t, "ann"))
		publishAs(t, n, "other", fixture.Mint(t, fixture.ClaimsWith("ann", "other", auth.Publish)))
		hidden, visible := startRecording(a, "other", `{"share":true}`), startRecording(a, "demo", `{"share":true}`)
		n.Revoke(t, "all-admin-key", `{"token_id":"phone","room":"other"}`)
		for _, id := range []string{hidden, visible} {
			stopRecording(a, id)
			time.Sleep(time.Second)
		}
		var got share.Recording
		phone.Receive("recording.available", &got)
		if got.ID != visible {
			t.Errorf("got the notice of %s, want only that of demo", got.Room)
		}
	})
}

func TestRecordShareIsTheDefault(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		n := fixture.Start(t, fixture.WithRecording, fixture.WithKeys(t), func(c *gateway.Config) { c.RecordShare = true })
		a, ann := recorderOn(t, n), n.User(t, "ann")
		n.CreateRoom(t, "all-admin-key", `{"name":"demo","record":"auto"}`)
		publishAs(t, n, "demo", tokenOf(t, "ann"))
		automatic := stopRecording(a, a.IDs()[0]).ID
		stopRecording(a, startRecording(a, "demo", `{"share":false}`))
		manual := stopRecording(a, startRecording(a, "demo", "")).ID
		awaitShared(ann, manual, automatic)
		next := fixture.Decode[struct{ Next string }](t, ann.Request("", "GET", "/v1/me/recordings?limit=1", "")).Next
		if got := sharedIDs(ann, "?cursor="+next); !slices.Equal(got, []string{automatic}) {
			t.Errorf("got the second page %v, want %s", got, automatic)
		}
	})
}

func TestSharedRecordingFollowsItsRoom(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.WithRecording, fixture.WithKeys(t))
		a := recorderOn(t, nodes[0])
		publishAs(t, nodes[0], "demo", tokenOf(t, "ann"))
		id := startRecording(a, "demo", `{"share":true}`)
		fixture.OpenRoomTab(t, nodes[0], tokenOf(t, "before"), fixture.TabQuery("before"))
		a.Do(200, "POST", "/v1/rooms/demo/move", `{"to":"n2"}`)
		fixture.OpenRoomTab(t, nodes[1], tokenOf(t, "after"), fixture.TabQuery("after"))
		time.Sleep(5 * time.Second)
		if r := stopRecording(a, id); len(r.Nodes) != 2 || !slices.Equal(r.SharedWith, []string{"ann", "before", "after"}) {
			t.Errorf("got %v from the nodes %v, want those of both", r.SharedWith, r.Nodes)
		}
		awaitShared(nodes[0].User(t, "before"), id)
	})
}

// failingStore returns the URL of a bucket that answers every request with an S3 error.
func failingStore(t *testing.T, status int, code string) string {
	t.Helper()
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	store := sim.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(status)
		_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s%s</Message></Error>", code, r.Host, r.URL.Path) // the client may be gone
	}))
	t.Cleanup(store.Close)
	return store.URL + "/secret-bucket"
}

// seedShared writes a recording that is shared with ann and waits for its composite. If isStored,
// its parts are in the bucket of failingStore, and only its manifest has to be uploaded again.
func seedShared(t *testing.T, dir, node string, n int, isStored bool) (id string) {
	t.Helper()
	id = fixture.SeedRecording(t, dir, node, n)
	m, err := recording.ReadManifest(filepath.Join(dir, id))
	m.Ended.Time, m.Share, m.SharedWith = time.Now(), true, []string{"ann"}
	m.Composite = &recording.Composite{State: recording.CompositeQueued, Layout: recording.Grid, Attempt: 1}
	if isStored {
		m.State, m.Store = recording.Stored, "s3://secret-bucket/recordings/demo/"+id+"/recording.json"
	}
	manifest, encodeErr := json.Marshal(m)
	if err := errors.Join(err, encodeErr); err != nil {
		t.Fatal(err)
	}
	fixture.WriteFile(t, filepath.Join(dir, id, "recording.json"), fmt.Sprintf(`{"unsynced":%t,%s`, isStored, manifest[1:]))
	return id
}

// The composites wait for uploads that never succeed, so they outlast the drain. Only the
// recording whose parts are in the store can be played without the node.
func TestStoppingNodeAnnouncesTheParts(t *testing.T) {
	dir, store := t.TempDir(), failingStore(t, http.StatusInternalServerError, "InternalError")
	stored, local := seedShared(t, dir, "n2", 0, true), seedShared(t, dir, "n2", 1, false)
	nodes := fixture.StartNodes(t, 2, fixture.WithKeys(t), func(c *gateway.Config) {
		if c.Node == "n2" {
			c.RecordDir, c.RecordStore = dir, store
		}
	})
	ann := nodes[0].User(t, "ann")
	awaitShared(ann)
	if err := nodes[1].Stop(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, local, "notified")); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("got %v, want the notice of the recording that is not stored left for the next start", err)
	}
	awaitShared(ann, stored)
}

func TestStoppingNodeLogsItsRecordings(t *testing.T) {
	dir, store := t.TempDir(), failingStore(t, http.StatusInternalServerError, "InternalError")
	id := seedShared(t, dir, "n2", 0, false)
	var cfg gateway.Config
	first := fixture.StartNodes(t, 1, func(c *gateway.Config) { cfg = *c })[0]
	cfg.Node, cfg.Data, cfg.BootstrapExpect, cfg.Join = "n2", t.TempDir(), 0, []string{first.ClusterAddress()}
	cfg.RecordDir, cfg.RecordStore = dir, store
	var log testlog.Buffer
	n := gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(&log, nil)))
	n.WaitReady(t)
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	if !log.HasLine("not drained in time", "sessions=0", "recordings=1") || !log.HasLine("not announced", id) {
		t.Errorf("got the log %s, want the recording counted and named", log.String())
	}
}

func TestUploadErrorHidesTheStore(t *testing.T) {
	dir, store := t.TempDir(), failingStore(t, http.StatusForbidden, "AccessDenied")
	ids := []string{seedShared(t, dir, "n1", 0, false), seedShared(t, dir, "n1", 1, true)}
	a := recorderOn(t, fixture.Start(t, fixture.WithKeys(t), func(c *gateway.Config) { c.Node, c.RecordDir, c.RecordStore = "n1", dir, store }))
	for _, id := range ids {
		var got string
		testwait.Eventually(t, "the recording has an error", func() bool {
			got = fixture.Decode[fixture.RecordingJSON](t, a.Do(200, "GET", "/v1/recordings/"+id, "")).Error
			return got != ""
		})
		if !strings.Contains(got, "AccessDenied") || strings.Contains(got, "secret-bucket") || strings.Contains(got, "127.0.0.1") || strings.Contains(got, "demo") {
			t.Errorf("got the error %q, want the S3 code without the address, bucket or key", got)
		}
	}
}

func TestParticipantWhoGainsPublishTakesPart(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b := fixture.StartRoom(t, fixture.WithRecording)
		a := recorderOn(t, b.Node)
		open := func(identity, key string, grants ...auth.Grant) fixture.RoomTab {
			claims := fixture.ClaimsWith(identity, "demo", append(grants, auth.Subscribe)...)
			claims.ID = fmt.Sprint(key, len(grants))
			return fixture.OpenRoomTab(t, b.Node, fixture.Mint(t, claims), fixture.TabQuery(key))
		}
		publishAs(t, b.Node, "demo/ann", tokenOf(t, "ann"))
		open("promoted", "promoted")
		id := startRecording(a, "demo", `{"share":true}`)
		open("promoted", "promoted", auth.Publish)
		open("viewer", "viewer").Send(`{"type":"state","state":{"camera":false}}`)

		// The kick leaves two other tabs of that user in the room.
		publishing := open("kicked", "publishing", auth.Publish)
		open("kicked", "watching")
		b.Call("", "DELETE", "/v1/rooms/demo/participants/"+open("kicked", "first", auth.Publish).ID, "moderate-key", "")
		publishing.Send(`{"type":"state","state":{"camera":false}}`)
		open("kicked", "watching", auth.Publish)
		time.Sleep(time.Second)
		if got, want := stopRecording(a, id).SharedWith, []string{"ann", "promoted"}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

// The owner is cut off when its recording becomes ready, and then restarts twice.
func TestNoticeWaitsForAQuorum(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		webhooks, withWebhook := receiveAvailable(t)
		var cfg gateway.Config
		nodes := fixture.StartNodes(t, 3, fixture.WithRecording, fixture.WithKeys(t), withWebhook, func(c *gateway.Config) {
			if c.Node == "n3" {
				c.Cluster = "127.0.0.1:7003"
				cfg = *c
			}
		})
		owner, ann := nodes[2], nodes[0].User(t, "ann")
		a := recorderOn(t, owner)
		publisher := publishAs(t, owner, "demo", tokenOf(t, "ann"))
		id := startRecording(a, "demo", `{"share":true}`)
		sim.Network(t).Partition(inspect.Of(owner.Gateway).Host())
		stopRecording(a, id)
		publisher.Close()
		owner.WaitMetric(t, "sluice_recordings_notices_pending 1")

		for range 2 {
			if err := owner.Stop(); err != nil {
				t.Fatal(err)
			}
			owner = fixture.AsNode(gatewaytest.Run(t, cfg, slog.New(slog.DiscardHandler)))
			awaitShared(ann, id)
			time.Sleep(10 * time.Second)
			if len(webhooks) != 1 {
				t.Fatalf("got %d webhooks, want 1", len(webhooks))
			}
		}
	})
}
