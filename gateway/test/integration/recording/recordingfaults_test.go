//go:build e2e

package recording_test

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording"
)

func TestRecordDirIsLocked(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "not-created-yet")
	var cfg gateway.Config
	first := fixture.Start(t, func(c *gateway.Config) { c.RecordDir = dir; cfg = *c })
	cfg.Data = t.TempDir()
	second, err := gateway.New(cfg, slog.New(slog.DiscardHandler))
	if err == nil {
		second.Close()
	}
	if err == nil || !strings.Contains(err.Error(), dir) {
		t.Fatalf("got %v, want an error that names %s", err, dir)
	}
	if err := first.Stop(); err != nil {
		t.Fatal(err)
	}
	fixture.Start(t, func(c *gateway.Config) { c.RecordDir = dir })
}

func TestDamagedRecordingFileIsReported(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	id := fixture.SeedRecording(t, dir, "n1", 0)
	a := fixture.RecordingClient{T: t, Node: fixture.Start(t, func(c *gateway.Config) { c.RecordDir = dir }), Token: ""}
	file, url := filepath.Join(dir, id, "0.mp4"), "/v1/recordings/"+id+"/file"
	for want, damage := range map[string]func() error{
		"0.mp4 has 12 bytes": func() error { return os.Truncate(file, 12) },
		"0.mp4 is missing":   func() error { return os.Remove(file) },
	} {
		if err := damage(); err != nil {
			t.Fatal(err)
		}
		if got, listed := a.Do(500, "GET", url, "").Body, a.Page("").Items[0].Error; !strings.Contains(got, "recording-damaged") || !strings.Contains(listed, want) {
			t.Errorf("got %s and the error %q, want recording-damaged and %q", got, listed, want)
		}
		if !strings.Contains(a.Node.Metrics(t), "sluice_recordings_troubled 1") {
			t.Error("the recording is not counted as troubled")
		}
		fixture.WriteFile(t, file, fixture.SeededMedia)
		a.Do(200, "GET", url, "")
		if a.Page("").Items[0].Error != "" {
			t.Error("the error remains after the file was restored")
		}
	}
}

func TestUnreadableManifestIsShownAsFailed(t *testing.T) {
	t.Parallel()
	dir, keys := t.TempDir(), filepath.Join(t.TempDir(), "keys")
	fixture.WriteFile(t, keys, "record-key-1 demo record\nrecord-key-2 * record\n")
	empty, cut := fixture.SeedRecording(t, dir, "n1", 0), fixture.SeedRecording(t, dir, "n1", 1)
	for id, size := range map[string]int64{empty: 0, cut: 100} {
		if err := os.Truncate(filepath.Join(dir, id, "recording.json"), size); err != nil {
			t.Fatal(err)
		}
	}
	n := fixture.Start(t, func(c *gateway.Config) { c.RecordDir, c.AuthTokenFile = dir, keys })
	oneRoom, allRooms := fixture.RecordingClient{T: t, Node: n, Token: "record-key-1"}, fixture.RecordingClient{T: t, Node: n, Token: "record-key-2"}
	if got := fixture.Decode[fixture.RecordingJSON](t, allRooms.Do(200, "GET", "/v1/recordings/"+empty, "")); got.State != recording.Failed || got.Error == "" {
		t.Errorf("got %+v, want it failed with an error", got)
	}
	if got := oneRoom.IDs(); !slices.Equal(got, []string{cut}) {
		t.Errorf("got %v, want the recording whose room is still legible", got)
	}
	if !strings.Contains(n.Metrics(t), "sluice_recordings_troubled 2") {
		t.Error("the recordings are not counted as troubled")
	}
	oneRoom.Do(404, "DELETE", "/v1/recordings/"+empty, "")
	oneRoom.Do(204, "DELETE", "/v1/recordings/"+cut, "")
	allRooms.Do(204, "DELETE", "/v1/recordings/"+empty, "")
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v is left (%v)", left, err)
	}
}

func TestRecordingOfDeadNodeIsUnavailable(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		dirs := map[string]string{"n1": t.TempDir(), "n2": t.TempDir()}
		var ids []string
		for i, name := range []string{"n2", "n2", "n2", "n2", "n1", "n2", "n1"} {
			ids = append(ids, fixture.SeedRecording(t, dirs[name], name, i))
		}
		nodes := fixture.StartNodes(t, 2, func(c *gateway.Config) { c.RecordDir = dirs[c.Node] })
		a, url := fixture.RecordingClient{T: t, Node: nodes[0], Token: ""}, "/v1/recordings/"+ids[0]
		gatewaytest.Eventually(t, "the pages have the recordings of both nodes in order", func() bool { return slices.Equal(a.IDs(), ids) })
		if err := nodes[1].Stop(); err != nil {
			t.Fatal(err)
		}
		a.AwaitDead("n2")
		for _, r := range [][2]string{{"GET", url}, {"GET", url + "/file"}, {"POST", url + "/stop"}, {"DELETE", url}} {
			if a.Do(503, r[0], r[1], "").Header.Get("Retry-After") == "" {
				t.Errorf("%v: no Retry-After", r)
			}
		}
		a.Do(404, "GET", "/v1/recordings/not-an-id", "")
		if got := a.Page(""); len(got.Items) != 2 || !slices.Equal(got.Unreachable, []string{"n2"}) {
			t.Errorf("got %+v, want 2 recordings and n2 unreachable", got)
		}
		a.Do(204, "DELETE", "/v1/nodes/n2", "")
		a.Do(404, "GET", url, "")
	})
}

// A node that has never had a leader has no signing key and cannot store one.
func TestRecordingsAreListedWithoutSigningKey(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		dir, keys := t.TempDir(), filepath.Join(t.TempDir(), "keys")
		fixture.WriteFile(t, keys, "operator-key * all\nrecord-key-1 demo record\n")
		url := "/v1/recordings/" + fixture.SeedRecording(t, dir, "n1", 0)
		notANode := sim.NewServer(t, http.NotFoundHandler())
		t.Cleanup(notANode.Close)
		a := fixture.RecordingClient{T: t, Node: fixture.Start(t, func(c *gateway.Config) {
			c.RecordDir, c.AuthTokenFile, c.Cluster, c.BootstrapExpect = dir, keys, "127.0.0.1:0", 3
			c.Join = []string{notANode.Listener.Addr().String()}
		}), Token: "operator-key"}
		// The cluster that made the recording may have revoked a tenant's key.
		tenant := fixture.RecordingClient{T: t, Node: a.Node, Token: "record-key-1"}
		tenant.Do(503, "GET", url+"/files/0", "")
		tenant.Do(503, "DELETE", url, "")
		if got, want := a.Page("").Items[0].Parts[0].URL, a.Node.URL()+url+"/files/0"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		a.Do(200, "GET", url+"/files/0", "")
		a.Do(204, "DELETE", url, "")
		a.Do(503, "GET", "/v1/recordings/"+strings.Repeat("a", 26), "") // an unknown node may have it
	})
}

func TestRecordingNeedsNoLeader(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2, fixture.WithRecording)
		a := fixture.RecordingClient{T: t, Node: nodes[1], Token: ""}
		a.Publish()
		id := fixture.Decode[fixture.RecordingJSON](t, a.Do(201, "POST", fixture.DemoRecordings, "")).ID
		if err := nodes[0].Stop(); err != nil { // the only voter
			t.Fatal(err)
		}
		a.Do(200, "POST", "/v1/recordings/"+id+"/stop", "")
		a.Do(204, "DELETE", "/v1/recordings/"+id, "")
		if got := fixture.Decode[fixture.RecordingJSON](t, a.Do(201, "POST", fixture.DemoRecordings, "")); got.Resumes != "" {
			t.Errorf("got %+v, want a new recording, although the stop is not in the registry", got)
		}
	})
}

// firstPageOf starts a node with count recordings and returns a function that lists one of them.
func firstPageOf(t testing.TB, count int) func() {
	t.Helper()
	cfg, err := gateway.DefaultConfig()
	if err != nil {
		t.Fatal(err)
	}
	cfg.HTTP, cfg.Media, cfg.TURN, cfg.Admin, cfg.Data, cfg.RecordDir = "127.0.0.1:0", "127.0.0.1:0", "off", "127.0.0.1:0", t.TempDir(), t.TempDir()
	for i := range count {
		fixture.SeedRecording(t, cfg.RecordDir, "n1", i)
	}
	n := gatewaytest.Run(t, cfg, slog.New(slog.DiscardHandler))
	return func() {
		resp, err := n.Client.Get(n.URL() + fixture.DemoRecordings + "?limit=1")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if body, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(body), "0.mp4") {
			t.Fatalf("got %s (%v), want a recording", body, err)
		}
	}
}

// Not parallel, because allocations are counted for the whole process.
func TestRecordingPageCostFollowsLimit(t *testing.T) {
	if few, many := testing.AllocsPerRun(50, firstPageOf(t, 30)), testing.AllocsPerRun(50, firstPageOf(t, 300)); many > 1.5*few {
		t.Errorf("a page takes %v allocations with 30 recordings and %v with 300", few, many)
	}
}

func BenchmarkRecordingPage(b *testing.B) {
	for _, count := range []int{1000, 10000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			list := firstPageOf(b, count)
			list()
			b.ReportAllocs()
			for b.Loop() {
				list()
			}
		})
	}
}
