package gateway_test

import (
	"crypto/sha256"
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

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording"
)

const (
	demoRecordings = "/v1/rooms/demo/recordings"
	seededMedia    = "the bytes of a recording"
)

type recordingPage struct {
	Items       []recordingJSON
	Next        string
	Unreachable []string
}

// seedRecording writes the n-th finished recording of the room demo into dir and returns its id.
func seedRecording(t testing.TB, dir, node string, n int) string {
	t.Helper()
	id := fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, n)))[:26]
	manifest := fmt.Sprintf(`{"id":%q,"state":"ready","room":"demo","layers":"best","started":%q,"ended":%[2]q,"bytes":%d,"store":"local","nodes":[%q],
		"parts":[{"publication":"main","file":"0.mp4","format":"mp4","bytes":%[3]d,"sha256":"%[5]x","tracks":[],"missing":[],"sync":"arrival"}]}`,
		id, time.Date(2020, 1, 1, 0, n, 0, 0, time.UTC).Format(time.RFC3339), len(seededMedia), node, sha256.Sum256([]byte(seededMedia)))
	if err := os.MkdirAll(filepath.Join(dir, id), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"recording.json": manifest, "0.mp4": seededMedia} {
		if err := os.WriteFile(filepath.Join(dir, id, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return id
}

func (a recordingClient) page(query string) recordingPage {
	a.t.Helper()
	return decode[recordingPage](a.t, a.do(200, "GET", demoRecordings+query, ""))
}

// ids reads all pages of the list, two recordings at a time.
func (a recordingClient) ids() (ids []string) {
	a.t.Helper()
	for cursor := ""; ; {
		page := a.page("?limit=2&cursor=" + cursor)
		for _, r := range page.Items {
			ids = append(ids, r.ID)
		}
		if cursor = page.Next; cursor == "" {
			return ids
		}
	}
}

func (a recordingClient) awaitDead(name string) {
	a.t.Helper()
	type member struct{ ID, State string }
	gatewaytest.Eventually(a.t, name+" is dead", func() bool {
		return slices.Contains(decode[struct{ Items []member }](a.t, a.do(200, "GET", "/v1/nodes", "")).Items, member{name, "dead"})
	})
}

func TestRecordDirIsLocked(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "not-created-yet")
	var cfg gateway.Config
	first := start(t, func(c *gateway.Config) { c.RecordDir = dir; cfg = *c })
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
	start(t, func(c *gateway.Config) { c.RecordDir = dir })
}

func TestDamagedRecordingFileIsReported(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	id := seedRecording(t, dir, "n1", 0)
	a := recordingClient{t, start(t, func(c *gateway.Config) { c.RecordDir = dir }), ""}
	file, url := filepath.Join(dir, id, "0.mp4"), "/v1/recordings/"+id+"/file"
	for want, damage := range map[string]func() error{
		"0.mp4 has 12 bytes": func() error { return os.Truncate(file, 12) },
		"0.mp4 is missing":   func() error { return os.Remove(file) },
	} {
		if err := damage(); err != nil {
			t.Fatal(err)
		}
		if got, listed := a.do(500, "GET", url, "").Body, a.page("").Items[0].Error; !strings.Contains(got, "recording-damaged") || !strings.Contains(listed, want) {
			t.Errorf("got %s and the error %q, want recording-damaged and %q", got, listed, want)
		}
		if !strings.Contains(scrape(t, a.node), "sluice_recordings_troubled 1") {
			t.Error("the recording is not counted as troubled")
		}
		writeFile(t, file, seededMedia)
		if a.do(200, "GET", url, ""); a.page("").Items[0].Error != "" {
			t.Error("the error remains after the file was restored")
		}
	}
}

func TestUnreadableManifestIsShownAsFailed(t *testing.T) {
	t.Parallel()
	dir, keys := t.TempDir(), filepath.Join(t.TempDir(), "keys")
	writeFile(t, keys, "record-key-1 demo record\nrecord-key-2 * record\n")
	empty, cut := seedRecording(t, dir, "n1", 0), seedRecording(t, dir, "n1", 1)
	for id, size := range map[string]int64{empty: 0, cut: 100} {
		if err := os.Truncate(filepath.Join(dir, id, "recording.json"), size); err != nil {
			t.Fatal(err)
		}
	}
	n := start(t, func(c *gateway.Config) { c.RecordDir, c.AuthTokenFile = dir, keys })
	oneRoom, allRooms := recordingClient{t, n, "record-key-1"}, recordingClient{t, n, "record-key-2"}
	if got := decode[recordingJSON](t, allRooms.do(200, "GET", "/v1/recordings/"+empty, "")); got.State != recording.Failed || got.Error == "" {
		t.Errorf("got %+v, want it failed with an error", got)
	}
	if got := oneRoom.ids(); !slices.Equal(got, []string{cut}) {
		t.Errorf("got %v, want the recording whose room is still legible", got)
	}
	if !strings.Contains(scrape(t, n), "sluice_recordings_troubled 2") {
		t.Error("the recordings are not counted as troubled")
	}
	oneRoom.do(404, "DELETE", "/v1/recordings/"+empty, "")
	oneRoom.do(204, "DELETE", "/v1/recordings/"+cut, "")
	allRooms.do(204, "DELETE", "/v1/recordings/"+empty, "")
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
			ids = append(ids, seedRecording(t, dirs[name], name, i))
		}
		nodes := startNodes(t, 2, func(c *gateway.Config) { c.RecordDir = dirs[c.Node] })
		a, url := recordingClient{t, nodes[0], ""}, "/v1/recordings/"+ids[0]
		gatewaytest.Eventually(t, "the pages have the recordings of both nodes in order", func() bool { return slices.Equal(a.ids(), ids) })
		if err := nodes[1].Stop(); err != nil {
			t.Fatal(err)
		}
		a.awaitDead("n2")
		for _, r := range [][2]string{{"GET", url}, {"GET", url + "/file"}, {"POST", url + "/stop"}, {"DELETE", url}} {
			if a.do(503, r[0], r[1], "").Header.Get("Retry-After") == "" {
				t.Errorf("%v: no Retry-After", r)
			}
		}
		a.do(404, "GET", "/v1/recordings/not-an-id", "")
		if got := a.page(""); len(got.Items) != 2 || !slices.Equal(got.Unreachable, []string{"n2"}) {
			t.Errorf("got %+v, want 2 recordings and n2 unreachable", got)
		}
		a.do(204, "DELETE", "/v1/nodes/n2", "")
		a.do(404, "GET", url, "")
	})
}

// A node that has never had a leader has no signing key and cannot store one.
func TestRecordingsAreListedWithoutSigningKey(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		dir, keys := t.TempDir(), filepath.Join(t.TempDir(), "keys")
		writeFile(t, keys, "record-key-1 demo record\n")
		url := "/v1/recordings/" + seedRecording(t, dir, "n1", 0)
		notANode := sim.NewServer(t, http.NotFoundHandler())
		t.Cleanup(notANode.Close)
		a := recordingClient{t, start(t, func(c *gateway.Config) {
			c.RecordDir, c.AuthTokenFile, c.Cluster, c.BootstrapExpect = dir, keys, "127.0.0.1:0", 3
			c.Join = []string{notANode.Listener.Addr().String()}
		}), "record-key-1"}
		if got, want := a.page("").Items[0].Parts[0].URL, a.node.URL()+url+"/files/0"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		a.do(200, "GET", url+"/files/0", "")
		a.do(204, "DELETE", url, "")
		a.do(503, "GET", "/v1/recordings/"+strings.Repeat("a", 26), "") // an unknown node may have it
	})
}

func TestRecordingNeedsNoLeader(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 2, withRecording)
		a := recordingClient{t, nodes[1], ""}
		a.publish()
		id := decode[recordingJSON](t, a.do(201, "POST", demoRecordings, "")).ID
		if err := nodes[0].Stop(); err != nil { // the only voter
			t.Fatal(err)
		}
		a.do(200, "POST", "/v1/recordings/"+id+"/stop", "")
		a.do(204, "DELETE", "/v1/recordings/"+id, "")
		if got := decode[recordingJSON](t, a.do(201, "POST", demoRecordings, "")); got.Resumes != "" {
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
		seedRecording(t, cfg.RecordDir, "n1", i)
	}
	n := gatewaytest.Run(t, cfg, slog.New(slog.DiscardHandler))
	return func() {
		resp, err := n.Client.Get(n.URL() + demoRecordings + "?limit=1")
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
