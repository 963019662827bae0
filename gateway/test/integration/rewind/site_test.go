//go:build e2e

package rewind_test

import (
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

const (
	operator   = "all-admin-key"
	adoptPath  = fixture.DVRList + "/adopt"
	orphanPath = fixture.DVRList + "/orphans"
)

// site is a secured node whose data directory outlasts its runs, and whose log can be searched.
type site struct {
	fixture.Room
	cfg gateway.Config
	log *testlog.Buffer
}

func newSite(t *testing.T, options ...func(*gateway.Config)) *site {
	t.Helper()
	s := &site{cfg: fixture.LoopbackConfig(t)}
	s.cfg.DVRDir = t.TempDir()
	for _, option := range append([]func(*gateway.Config){fixture.WithDVR, fixture.WithKeys(t)}, options...) {
		option(&s.cfg)
	}
	fixture.WriteFile(t, s.cfg.AuthTokenFile, operator+" * all\n")
	return s
}

func (s *site) start(t *testing.T) *site {
	t.Helper()
	s.log, s.cfg.Env = &testlog.Buffer{}, sim.NodeEnv(t)
	n := fixture.AsNode(gatewaytest.Run(t, s.cfg, slog.New(slog.NewTextHandler(io.MultiWriter(s.log, t.Output()), nil))))
	n.Client.Transport = &fixture.ValidatingTransport{T: t, Router: fixture.DocumentedRoutes(t), Next: n.Client.Transport}
	s.Room = fixture.Room{T: t, Node: n}
	return s
}

func (s *site) stop() {
	s.T.Helper()
	if err := s.Node.Stop(); err != nil {
		s.T.Fatal(err)
	}
}

func (s *site) create(body string) { s.Node.CreateRoom(s.T, operator, body) }

func (s *site) backUp() string {
	return s.Call("", http.MethodGet, "/v1/cluster/snapshot", operator, "").Body
}

// restore starts the node again with the registry of a backup, or with an empty one for "".
func (s *site) restore(backup string) {
	s.T.Helper()
	s.stop()
	dir := filepath.Join(s.cfg.Data, "registry")
	err := os.RemoveAll(dir)
	if err == nil && backup != "" {
		_, err = cluster.RestoreBackup(dir, strings.NewReader(backup))
	}
	if err != nil {
		s.T.Fatal(err)
	}
	s.start(s.T)
}

// show publishes 90 frames to the room "demo", and returns when their span has ended.
func (s *site) show(first int) {
	s.publish(first)
	time.Sleep(35 * time.Second)
}

func (s *site) publish(first int) {
	video := fixture.NumberedVideo(first)
	video.To = 3 * time.Second
	p := fixture.HLSPublish(s.T, s.Node, "demo", operator, video)
	p.Wait()
	time.Sleep(100 * time.Millisecond)
	p.Close()
}

// wantFrames requires that the room's spans have exactly some runs of frames, in playlists and in clips.
func (s *site) wantFrames(token, want string) {
	t, headers := s.T, fixture.BearerOf(token)
	t.Helper()
	var played, clipped string
	for _, span := range fixture.DVRSpans(t, s.Node, headers...) {
		played += fixture.DVROpen(t, s.Node, fixture.DVRIndex+span.Query(), headers...).Media(t, s.Node)
		clipped += fixture.HLSGet(t, s.Node, "", fixture.DVRClip+span.Query(), headers...).Body
	}
	if framesIn(played) != want || framesIn(clipped) != want {
		t.Fatalf("got the frames %q in playlists and %q in clips, want %q", framesIn(played), framesIn(clipped), want)
	}
}

func (s *site) wantOnDisk(want string) {
	s.T.Helper()
	if got := framesIn(stored(s.T, s.cfg.DVRDir)); got != want {
		s.T.Fatalf("got the frames %q on the disk, want %q", got, want)
	}
}

func framesIn(media string) string { return strings.Join(runs(fixture.FrameNumbers(media)), " ") }

func (s *site) wantLog(parts ...string) {
	s.T.Helper()
	if !s.log.HasLine(parts...) {
		s.T.Errorf("got no line with %q in the log", parts)
	}
}

func (s *site) deletedSeconds(reason string) float64 {
	return fixture.HLSMetric(s.Node.Metrics(s.T), `sluice_dvr_deleted_seconds_total{reason="`+reason+`"}`)
}

type storageReport struct {
	Items []struct {
		Room                     string
		Exists                   bool
		DVR, Recordings, Orphans struct{ Bytes int64 }
	}
	Nodes []struct{ Node string }
	Store struct{ Foreign bool }
}

func (s *site) storage(token string) storageReport {
	s.T.Helper()
	return fixture.Decode[storageReport](s.T, s.Call("", http.MethodGet, "/v1/storage", token, ""))
}
