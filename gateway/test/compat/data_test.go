//go:build linux

package compat

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

const (
	adminKey  = "compat-admin-key"
	streamKey = "compat-stream-key"
	publicURL = "http://localhost:8080" // appears in responses; never dialed
	// The outbox stores events by URL, so the receiver cannot use a random port.
	receiverAddress = "127.77.3.50:17735"
	receiverURL     = "http://" + receiverAddress + "/events"
)

type object = map[string]any

// expected is what a release answered when it reopened its own data.
type expected struct {
	Time       time.Time         `json:"time"`
	Registry   []exchange        `json:"registry"`   // also hold for the backup
	Files      []exchange        `json:"files"`      // recordings and dead letters
	Frames     map[string][]int  `json:"frames"`     // decoded frames of each track, by recording ID
	Deliveries map[string]string `json:"deliveries"` // queued webhook bodies by webhook-id

	// 77cc350 has none of the following.
	Digests map[string]string `json:"digests"` // SHA-256 of composed videos, by signed URL
	Muted   []string          `json:"muted"`   // rooms whose main publication has its audio muted
	Exports *exports          `json:"exports"` // queued analytics events

	// Only 5ba011f2 and later releases have these.
	Remotes []remote `json:"remotes"`

	// Only ed8f56ca and later releases have these.
	DVR   []dvrRoom     `json:"dvr"` // on the node's disk
	Store *storeContent `json:"store"`

	// Only e2c85941 and later releases have this.
	Init *initContent `json:"init"`
}

type exchange struct {
	Name     string  `json:"name"`
	Request  request `json:"request"`
	Status   int     `json:"status"`
	Response any     `json:"response,omitempty"`
}

func TestStoredData(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, release string) {
		t.Helper()
		dir, want := unpack(t, release), readExpected(t, release)
		var received sync.Map
		receiveWebhooks(t, func(id, body string) int {
			received.LoadOrStore(id, body)
			return http.StatusNoContent
		})
		base := startAt(t, want.Time, dir, func(c *gateway.Config) {
			c.WebhookURL, c.WebhookSecretFile = []string{receiverURL}, filepath.Join(dir, "webhook-secret")
		})
		for id, frames := range want.Frames {
			checkFrames(t, readFile(t, downloadRecording(t, base, id)), frames)
		}
		replay(t, base, slices.Concat(want.Files, want.Registry))
		for _, room := range want.DVR {
			checkFrames(t, room.download(t, base), room.Frames)
		}
		for path, digest := range want.Digests {
			if _, file := (request{Method: "GET", Path: path}).send(t, base); fmt.Sprintf("%x", sha256.Sum256(file)) != digest {
				t.Errorf("%s: got %.100q, want a file with the SHA-256 %s", path, file, digest)
			}
		}
		for id, body := range want.Deliveries {
			gatewaytest.Eventually(t, "webhook "+id+" is delivered unchanged", func() bool {
				got, _ := received.Load(id)
				return got == body
			})
		}
	})
}

// publish sends video and audio to a room until the test ends, and waits until it is live.
func publish(t *testing.T, base, room string, video, audio *recordingtest.Clip) {
	t.Helper()
	gatewaytest.PublishClips(t, base+"/whip/"+room, gatewaytest.Way{Token: streamKey}, &recordingtest.Sender{Clip: video}, &recordingtest.Sender{Clip: audio})
	gatewaytest.Eventually(t, room+" is live", func() bool {
		var view struct{ Live bool }
		_, body := request{"GET", "/v1/rooms/" + room, adminKey, ""}.send(t, base)
		return json.Unmarshal(body, &view) == nil && view.Live
	})
}

func readExpected(t *testing.T, release string) (want expected) {
	t.Helper()
	must(t, json.Unmarshal(readFile(t, release, "expected.json"), &want))
	if min(len(want.Registry), len(want.Files), len(want.Frames), len(want.Deliveries)) == 0 {
		t.Fatal("expected.json has an empty section")
	}
	correctGuests(want.Registry)
	return want
}

// correctGuests applies a changed default to the pinned list of rooms. Up to 0.6.0, the guests of a room
// that did not set guests could publish. They now only watch if it is public, or has a stream key or a source.
func correctGuests(exchanges []exchange) {
	has := func(items string) bool {
		return slices.ContainsFunc(exchanges, func(e exchange) bool { return e.Status == http.StatusOK && strings.HasPrefix(e.Request.Path, items) })
	}
	for _, e := range exchanges {
		if e.Request.Path != "/v1/rooms" {
			continue
		}
		for _, item := range e.Response.(object)["items"].([]any) {
			room := item.(object)
			api := fmt.Sprint("/v1/rooms/", room["name"])
			if room["public"] == true || has(api+"/keys") || has(api+"/sources/") {
				room["guests"] = []any{"subscribe"}
			}
		}
	}
}

// unpack extracts a release's data.zip into a new directory.
func unpack(t *testing.T, release string) string {
	t.Helper()
	archive, err := zip.OpenReader(filepath.Join(release, "data.zip"))
	must(t, err)
	defer archive.Close()
	dir := t.TempDir()
	must(t, os.CopyFS(dir, archive))
	for _, secret := range []string{"keys", "jwt-secret", "webhook-secret"} {
		must(t, os.Chmod(filepath.Join(dir, secret), 0o600))
	}
	if path := secretKeyFile(dir); path != "" {
		must(t, os.Chmod(path, 0o600))
	}
	return dir
}

// secretKeyFile returns the path of the key in dir that seals sources and destinations, or ""
// for a release without them.
func secretKeyFile(dir string) string {
	path := filepath.Join(dir, "secret-key")
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}

// nodeConfig returns the settings of a node on the files in dir.
func nodeConfig(t *testing.T, dir string) gateway.Config {
	t.Helper()
	cfg, err := gateway.DefaultConfig()
	must(t, err)
	cfg.HTTP, cfg.Media, cfg.TURN, cfg.Admin, cfg.URL = "127.0.0.1:0", "127.0.0.1:0", "off", "off", publicURL
	cfg.Data, cfg.RecordMinFree, cfg.RecordFFmpeg = filepath.Join(dir, "data"), 0, "off"
	cfg.AuthTokenFile, cfg.AuthKeyFile = filepath.Join(dir, "keys"), filepath.Join(dir, "jwt-secret")
	cfg.SecretKeyFile = secretKeyFile(dir)
	cfg.MemberProof = "name" // the default until 0.6.0, on which the pinned requests rely
	return cfg
}

// startAt runs a node on the files in dir with its clock set to now, and returns
// its URL. Only the node is in the synctest bubble, whose clock stands still once
// sockets are open. The caller keeps real time, so its timeouts work.
func startAt(t *testing.T, now time.Time, dir string, option func(*gateway.Config)) string {
	t.Helper()
	cfg := nodeConfig(t, dir)
	option(&cfg)
	url, stop, done := make(chan string, 1), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(now))
			url <- gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(testlog.Output(t), nil))).LocalURL()
			<-stop
		})
	}()
	t.Cleanup(func() {
		close(stop)
		select {
		case <-done:
		case <-time.After(hangGuard):
			t.Error("the node did not stop")
		}
	})
	select {
	case base := <-url:
		return base
	case <-done:
	case <-time.After(hangGuard):
	}
	t.Fatal("the node did not start")
	return ""
}

// receiveWebhooks serves receiverURL until the test ends. Handle returns the status.
func receiveWebhooks(t *testing.T, handle func(id, body string) int) {
	t.Helper()
	serve(t, receiverAddress, func(w http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil {
			w.WriteHeader(handle(r.Header.Get("Webhook-Id"), string(body)))
		}
	})
}

// serve serves HTTP on a fixed address until the test ends.
func serve(t *testing.T, address string, handler http.HandlerFunc) {
	t.Helper()
	var listener net.Listener
	gatewaytest.Eventually(t, address+" is free", func() bool { // another test run may hold it
		var err error
		listener, err = net.Listen("tcp", address)
		return err == nil
	})
	server := &http.Server{Handler: handler}
	server.SetKeepAlivesEnabled(false) // an idle connection would hold the node's clock during shutdown
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	t.Cleanup(func() {
		server.Close()
		serving.Wait()
	})
}

// downloadRecording waits for a recording to be finished, and returns the path of a copy.
func downloadRecording(t *testing.T, base, id string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "recording.mp4")
	gatewaytest.Eventually(t, "recording "+id+" is finished", func() bool {
		resp, body := request{"GET", "/v1/recordings/" + id + "/file", adminKey, ""}.send(t, base)
		if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusConflict {
			t.Fatalf("recording %s: got %d %s", id, resp.StatusCode, body)
		}
		must(t, os.WriteFile(file, body, 0o600))
		return resp.StatusCode == http.StatusOK
	})
	return file
}

func replay(t *testing.T, base string, exchanges []exchange) {
	t.Helper()
	for _, e := range exchanges {
		resp, body := e.Request.send(t, base)
		var got any
		if want := correctedStatus(e); resp.StatusCode != want {
			t.Errorf("%s: got %d %.300q, want %d", e.Name, resp.StatusCode, body, want)
		} else if e.Response != nil && (json.Unmarshal(body, &got) != nil || !includes(got, e.Response)) {
			t.Errorf("%s:\n got %v\nwant %v", e.Name, got, e.Response)
		}
	}
}

// correctedStatus returns the pinned status, unless the changelog lists it as a wrong result.
// On room events and messages, 77cc350 refused a token that was revoked in the room with 403
// instead of its documented 401.
func correctedStatus(e exchange) int {
	if e.Status == http.StatusForbidden && strings.Contains(e.Name, "revoked") {
		return http.StatusUnauthorized
	}
	return e.Status
}

// includes reports whether two JSON values are equal, ignoring additional fields in got.
func includes(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		for name, value := range want {
			if field, found := object[name]; !found || !includes(field, value) {
				return false
			}
		}
		return ok
	case []any:
		array, ok := got.([]any)
		return ok && slices.EqualFunc(array, want, includes)
	default:
		return got == want
	}
}
