//go:build e2e

package restart_test

import (
	"encoding/json"
	"log/slog"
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
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/room/restart"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

const baseURL = "http://127.0.0.1:8000"

// machine runs one node after another with the same settings.
type machine struct {
	fixture.Node
	t       *testing.T
	cfg     gateway.Config
	backend *backend
}

// ends has the ways in which a process ends.
var ends = map[string]func(*machine){"SIGTERM": (*machine).stop, "SIGKILL": (*machine).kill}

// newMachine returns a machine that has yet to boot.
func newMachine(t *testing.T, options ...func(*gateway.Config)) *machine {
	t.Helper()
	m := &machine{t: t, cfg: fixture.LoopbackConfig(t), backend: &backend{seen: map[string]bool{}}}
	server := sim.NewServer(t, m.backend)
	t.Cleanup(server.Close)
	m.cfg.HTTP, m.cfg.Media, m.cfg.RecordMinFree = "127.0.0.1:8000", "127.0.0.1:9000", 0
	m.cfg.WebhookURL, m.cfg.WebhookSecretFile = []string{server.URL}, filepath.Join(t.TempDir(), "secret")
	fixture.WriteFile(t, m.cfg.WebhookSecretFile, fixture.WebhookSecret)
	for _, option := range options {
		option(&m.cfg)
	}
	return m
}

func startMachine(t *testing.T, options ...func(*gateway.Config)) *machine {
	t.Helper()
	m := newMachine(t, options...)
	m.boot()
	m.WaitReady(t)
	return m
}

func (m *machine) boot() {
	m.Node = fixture.AsNode(gatewaytest.Run(m.t, m.cfg, slog.New(slog.NewTextHandler(testlog.Output(m.t), nil))))
}

func (m *machine) stop() { _ = m.Stop() } // the node's cleanup reports the error

// kill leaves a copy of the disk to the next node, so that nothing that this one sends or writes
// while it stops has any effect.
func (m *machine) kill() {
	synctest.Wait()
	disk := m.t.TempDir()
	if err := os.CopyFS(disk, os.DirFS(m.cfg.Data)); err != nil {
		m.t.Fatal(err)
	}
	m.cfg.Data = disk
	m.Host().Crash()
	m.stop()
}

func (m *machine) restart(end func(*machine), downtime time.Duration) {
	end(m)
	time.Sleep(downtime)
	m.boot()
	m.WaitReady(m.t)
}

// records returns the paths of the files that hold sessions' keys.
func (m *machine) records() []string {
	files, err := filepath.Glob(filepath.Join(m.cfg.Data, restart.Dir, "session-*"))
	if err != nil {
		m.t.Fatal(err)
	}
	return files
}

// awaitLive waits until a room is live, and then for long enough that its records and webhooks are out.
func (m *machine) awaitLive(room string) {
	m.t.Helper()
	gatewaytest.Eventually(m.t, room+" is live", func() bool { return m.IsLive(room) })
	time.Sleep(time.Second)
}

// wantPicture requires that a new viewer gets consecutive frames.
func (m *machine) wantPicture(room string) {
	m.t.Helper()
	viewer := gatewaytest.View(m.t, m.URL(), room, fixture.CodecNamed(m.t, "H264"))
	last := -1
	fixture.FollowFrames(m.t, viewer, &last, 30)
	viewer.Close(m.t)
}

// startOBS publishes H264 with a keyframe every second.
func startOBS(t *testing.T, o gatewaytest.OBSOptions) *gatewaytest.OBS {
	t.Helper()
	if o.Layers == nil && o.Video == nil {
		o.Video = video(t)
	}
	start := func() (*gatewaytest.OBS, error) { return fixture.StartSimulatedOBS(t, o) }
	if o.Settings != nil {
		o.HTTP = sim.Client(t)
		start = func() (*gatewaytest.OBS, error) { return gatewaytest.StartOBS(t.Context(), o) }
	}
	obs, err := start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = obs.Stop() }) // its node may be gone
	return obs
}

func video(t *testing.T) func(n int) []byte {
	t.Helper()
	codec := fixture.CodecNamed(t, "H264")
	return func(n int) []byte { return codec.Frame(n, n%30 == 0) }
}

// backend receives the webhooks.
type backend struct {
	mu     sync.Mutex // guards the fields below
	seen   map[string]bool
	events []events.Event
}

func (b *backend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var e events.Event
	if err := json.NewDecoder(r.Body).Decode(&e); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if id := r.Header.Get("Webhook-Id"); !b.seen[id] {
		b.seen[id] = true
		b.events = append(b.events, e)
	}
}

// story returns a room's events whose types have a prefix, each with its cause.
func (b *backend) story(room, prefix string) (list []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.events {
		var data struct{ Cause string }
		if e.Room == room && strings.HasPrefix(string(e.Type), prefix) && json.Unmarshal(e.Data, &data) == nil {
			list = append(list, strings.TrimSpace(strings.TrimPrefix(string(e.Type), prefix)+" "+data.Cause))
		}
	}
	return list
}

// wantStory waits for a room's webhooks, and compares those whose types have a prefix.
func (m *machine) wantStory(room, prefix string, want ...string) {
	m.t.Helper()
	time.Sleep(2 * time.Second)
	if got := m.backend.story(room, prefix); !slices.Equal(got, want) {
		m.t.Errorf("%s: got the events %s%q, want %q", room, prefix, got, want)
	}
	m.backend.mu.Lock()
	defer m.backend.mu.Unlock()
	var last uint64
	for _, e := range m.backend.events {
		if e.Room != room {
			continue
		}
		if e.Seq <= last {
			m.t.Errorf("%s: got the number %d after %d", room, e.Seq, last)
		}
		last = e.Seq
	}
}
