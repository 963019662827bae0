//go:build e2e && long && linux

package recording_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/finisher"
	"github.com/sluicemedia/sluice/recording/recordingtest"
	"github.com/sluicemedia/sluice/recording/spool"
)

// readyReceiver receives recording.ready webhooks.
type readyReceiver struct {
	t *testing.T

	mu         sync.Mutex        // guards the fields below
	ids        map[string]string // webhook-id by recording
	duplicates int
}

func (h *readyReceiver) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the sender was killed
	}
	var e struct{ Data events.Recording }
	verifier, err := standardwebhooks.NewWebhook(fixture.WebhookSecret)
	if err != nil || verifier.Verify(body, r.Header) != nil || json.Unmarshal(body, &e) != nil {
		h.t.Errorf("invalid signature or body: %s", body)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	id := r.Header.Get("webhook-id")
	if before, known := h.ids[e.Data.Recording]; known {
		h.duplicates++
		if before != id {
			h.t.Errorf("%s was delivered with the IDs %s and %s", body, before, id)
		}
	}
	h.ids[e.Data.Recording] = id
}

func (h *readyReceiver) hasReceived(id string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.ids[id] != ""
}

// killRun holds the state that the nodes of killRecorders share.
type killRun struct {
	program      string
	store        *storetest.Server
	hooks        *readyReceiver
	flags        []string
	video, audio *recordingtest.Clip

	mu     sync.Mutex // guards the fields below
	losses []time.Duration
	sums   map[string]string // by key in the store
}

func TestE2ERecordKills(t *testing.T) { killRecorders(t, 2, 2) }

// killRecorders kills nodes at random moments while they record four rooms, and
// again while they finish and upload the interrupted recordings.
func killRecorders(t *testing.T, nodes, rounds int) {
	t.Helper()
	k := &killRun{
		program: gatewaytest.Build(t), store: storetest.Start(t), hooks: &readyReceiver{t: t, ids: map[string]string{}}, sums: map[string]string{},
		video: recordingtest.Video(t, "H264", recordingtest.Small), audio: recordingtest.Audio(t, "opus"),
	}
	t.Setenv("AWS_ACCESS_KEY_ID", k.store.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", k.store.SecretKey)
	receiver, secrets := httptest.NewServer(k.hooks), filepath.Join(t.TempDir(), "secrets")
	fixture.WriteFile(t, secrets, fixture.WebhookSecret+"\n")
	k.flags = slices.Concat(harness.RecordFlags, []string{
		"--turn", "off", "--record-store", k.store.URL, "--webhook-url", receiver.URL, "--webhook-secret-file", secrets, "--webhook-events", "recording.ready",
	})
	var running, killed sync.WaitGroup
	killed.Add(nodes)
	for i := range nodes {
		running.Go(func() { t.Run(fmt.Sprint(i), func(t *testing.T) { k.node(t, i, rounds, &killed) }) })
	}
	running.Wait()
	receiver.Close()
	if t.Failed() {
		return
	}
	for key, want := range k.sums {
		if got := fmt.Sprintf("%x", sha256.Sum256(k.store.Object(key))); got != want {
			t.Errorf("%s has the hash %s in the store, want %s", key, got, want)
		}
	}
	slices.Sort(k.losses)
	median, most := k.losses[len(k.losses)/2], slices.Max(k.losses)
	t.Logf("%d kills while recording, as many while recovering: %d recordings lost a median of %v, %v at most; %d are stored with equal hashes, "+
		"the others had no frame yet; %d webhooks were repeated with the same ID", nodes*rounds, len(k.losses), median, most, len(k.sums), k.hooks.duplicates)
	if objects := len(k.store.Objects()); k.store.Uploads() > 0 || objects < 2*len(k.sums) {
		t.Errorf("got %d objects in the store and %d open uploads, want a file and a manifest of each recording, and no upload", objects, k.store.Uploads())
	}
}

func (k *killRun) node(t *testing.T, id, rounds int, killed *sync.WaitGroup) {
	t.Helper()
	done := sync.OnceFunc(killed.Done)
	defer done()
	options := gatewaytest.BinaryOptions{Command: []string{k.program}, Flags: slices.Concat(k.flags, []string{"--data", t.TempDir()})}
	kill := func(b *gatewaytest.Binary, within time.Duration) {
		harness.Pause(t, rand.N(within))
		_ = b.Process.Stop(syscall.SIGKILL, harness.JoinLimit) // the exit status reports the signal
	}
	sent := make(map[string]int) // frames, by room
	for round := range rounds {
		b := gatewaytest.StartBinary(t, options)
		cameras := make(map[string]*recordingtest.Sender)
		var publishers []*gatewaytest.ClipPublisher
		for i := range 4 {
			room := fmt.Sprintf("room-%d-%d-%d", id, round, i) // every node lists all recordings in the store
			cameras[room] = &recordingtest.Sender{Clip: k.video}
			publishers = append(publishers, gatewaytest.PublishClips(t, harness.RecordRoom(t, b.URL, room), gatewaytest.Way{}, cameras[room], &recordingtest.Sender{Clip: k.audio}))
		}
		for room := range cameras {
			gatewaytest.Eventually(t, "the recording has media", func() bool { return fixture.HasMedia(harness.RecordingsOf(t, b.URL, room)) })
		}
		kill(b, 2*time.Second)
		for room, camera := range cameras {
			sent[room] = camera.Sent()
		}
		for _, p := range publishers {
			p.Close()
		}
		kill(gatewaytest.StartBinary(t, options), 60*time.Millisecond)
	}
	done()
	killed.Wait() // decoding would starve the other nodes
	b := gatewaytest.StartBinary(t, options)
	for room, frames := range sent {
		k.check(t, harness.AwaitRecording(t, b.URL, room, recording.Stored, recording.Failed), frames)
	}
}

func (k *killRun) check(t *testing.T, r fixture.RecordingJSON, missing int) {
	t.Helper()
	if !r.Interrupted || r.Complete || r.State == recording.Failed && r.Error != finisher.ErrNothing.Error() {
		t.Fatalf("got %+v", r)
	}
	if r.State == recording.Stored {
		harness.DecodeRecording(t, r)
		if !slices.ContainsFunc(r.Parts[0].Missing, func(g finisher.Gap) bool { return g.Reason == spool.Killed }) {
			t.Errorf("no gap reports the kill: %+v", r)
		}
		gatewaytest.Eventually(t, "the recording.ready webhook arrives", func() bool { return k.hooks.hasReceived(r.ID) })
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range r.Parts {
		k.sums[r.Room+"/"+r.ID+"/"+p.File] = p.SHA256
		if p.Tracks[0].Kind == "video" {
			missing -= p.Tracks[0].Frames
		}
	}
	k.losses = append(k.losses, (time.Duration(missing) * time.Second / 30).Round(time.Millisecond))
}

// TestE2ERecordStoreIsDown configures an unavailable store after a recording has
// finished. The recording must report the upload error, stay downloadable, be uploaded
// later and be removed from the store on deletion.
func TestE2ERecordStoreIsDown(t *testing.T) {
	store, dir := storetest.Start(t), t.TempDir()
	t.Setenv("AWS_ACCESS_KEY_ID", store.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", store.SecretKey)
	store.Down()
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(harness.RecordFlags, "--record-dir", dir)})
	gatewaytest.PublishClips(t, harness.RecordRoom(t, n.URL, "demo"), gatewaytest.Way{}, &recordingtest.Sender{Clip: recordingtest.Audio(t, "opus")})
	gatewaytest.Eventually(t, "the recording has media", func() bool { return fixture.HasMedia(harness.RecordingsOf(t, n.URL, "demo")) })
	harness.Request(t, 204, "DELETE", n.URL+"/v1/rooms/demo", "")
	harness.AwaitRecording(t, n.URL, "demo", recording.Ready)
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	n = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(harness.RecordFlags, "--record-store", store.URL, "--record-dir", dir)})
	gatewaytest.Eventually(t, "the recording reports the upload error", func() bool { return harness.RecordingsOf(t, n.URL, "demo")[0].Error != "" })
	harness.DecodeRecording(t, harness.AwaitRecording(t, n.URL, "demo", recording.Uploading))
	store.Up()
	r := harness.AwaitRecording(t, n.URL, "demo", recording.Stored)
	gatewaytest.Eventually(t, "only the manifest is left on the disk", func() bool {
		left, err := filepath.Glob(filepath.Join(dir, r.ID, "*"))
		return err == nil && len(left) == 1
	})
	resumeDownload(t, r.Parts[0].URL)
	manifest := filepath.Join(t.TempDir(), "from-the-store.json")
	fixture.WriteFile(t, manifest, string(store.Object("demo/"+r.ID+"/recording.json")))
	if v, err := recording.Verify(harness.DecodeRecording(t, r), manifest); err != nil || v.Recording.State != recording.Stored || r.Error != "" {
		t.Errorf("got %+v, %v of %+v", v, err, r)
	}
	store.Down()
	harness.Request(t, 503, "DELETE", n.URL+"/v1/recordings/"+r.ID, "")
	store.Up()
	harness.Request(t, 204, "DELETE", n.URL+"/v1/recordings/"+r.ID, "")
	if left := store.Objects(); len(left) > 0 {
		t.Errorf("the store still has %v", left)
	}
}
