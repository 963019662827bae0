package workers

import (
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/node"
	"github.com/sluicemedia/sluice/gateway/internal/node/load"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// member describes a node of a test cluster, and then holds it.
type member struct {
	id, region, ffmpeg string
	slots              int
	old                bool // of a release without jobs

	*Pool
	overloaded atomic.Bool
}

// startCluster connects real registries on loopback. The first member founds the cluster.
func startCluster(t *testing.T, members ...*member) {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	var first *node.Node
	var nodes []*node.Node
	for _, m := range members {
		cfg := node.Config{ID: m.id, Region: m.region, Dir: t.TempDir(), Listen: "127.0.0.1:0", Expect: 1, Log: log}
		if first != nil {
			cfg.Join, cfg.Expect = []string{first.ClusterAddress()}, 0
		}
		n, err := node.Open(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Close() })
		nodes = append(nodes, n)
		if first == nil {
			first = n
		}
		rpc := noderpc.New(n, log)
		if !m.old {
			tool := ffmpeg.New(m.ffmpeg, log)
			local, _ := encoder.New(tool, encoder.Config{Node: m.id})
			m.Pool = New(Config{Node: n, RPC: rpc, FFmpeg: tool, Encoder: local, Slots: m.slots, Log: log, Load: func() (s load.Status) {
				s.Cores, s.Closed[load.Viewer] = 4, m.overloaded.Load()
				return s
			}})
			t.Cleanup(m.Close)
			n.ReportLoad(func() (l cluster.Load) { m.Report(&l); return l })
		}
		n.Attach(rpc.Handler(http.NotFoundHandler(), "http://"+m.id))
		n.SetAccepting(true)
		testwait.Eventually(t, m.id+" joins", n.Started)
	}
	testwait.Eventually(t, "all nodes are up", func() bool { return len(first.Peers()) == len(members)-1 })
	// From now on, the nodes refuse requests that do not state a recent version.
	testwait.Eventually(t, "a leader takes the room", func() bool { // it may change while voters are added
		_, err := first.Registry.CreateRoom(t.Context(), cluster.Request{}, cluster.Room{Name: "talk", Transcode: true})
		return err == nil || errors.Is(err, cluster.ErrExists)
	})
	for _, n := range nodes {
		testwait.Eventually(t, n.ID+" knows the room", func() bool { _, ok := n.Registry.Room("talk"); return ok })
	}
}

func smallSpec() encoder.Spec {
	return encoder.Spec{
		Source: frames.Track{Kind: "video", Codec: frames.VP8, Width: 160, Height: 90}, FPS: 15, Codec: frames.H264,
		Rungs: []encoder.Rung{{Width: 160, Height: 90, Bitrate: 100_000}, {Width: 80, Height: 44, Bitrate: 50_000}},
	}
}

func TestRefusals(t *testing.T) {
	owner, worker := &member{id: "owner", slots: -1}, &member{id: "worker", ffmpeg: ffmpeg.Off}
	startCluster(t, owner, &member{id: "old", old: true}, worker)
	if _, err := owner.Start(t.Context(), "talk", "main", smallSpec()); !errors.Is(err, ffmpeg.ErrMissing) || !strings.Contains(err.Error(), "node worker") {
		t.Errorf("got %v, want the worker's ErrMissing", err)
	}
	if _, err := dial(t.Context(), owner.transport, "old", request{"talk", "main", smallSpec()}, claimant{}); err == nil || !strings.Contains(err.Error(), "release") {
		t.Errorf("got %v from an older node", err)
	}
	invalid := smallSpec()
	invalid.Rungs[0].Width = 4000
	if _, err := dial(t.Context(), owner.transport, "worker", request{"talk", "main", invalid}, claimant{}); !errors.Is(err, encoder.ErrInvalid) {
		t.Errorf("got %v, want the worker to validate the job", err)
	}
	worker.cfg.Node.SetAccepting(false)
	if _, err := dial(t.Context(), owner.transport, "worker", request{"talk", "main", smallSpec()}, claimant{}); !errors.Is(err, errDraining) {
		t.Errorf("got %v from a draining node", err)
	}
	if got := worker.stats.refusals(); got["no_ffmpeg"] != 1 || got["invalid"] != 1 || got["draining"] != 1 {
		t.Errorf("got the refusals %v", got)
	}
	for _, m := range []*member{owner, worker} {
		if l := m.cfg.Node.Load(); l.TranscodeCores != 0 || m.cfg.FFmpeg.CPU() != 0 {
			t.Errorf("%s reports %+v and has run ffmpeg for %v", m.id, l, m.cfg.FFmpeg.CPU())
		}
	}
}

func TestWorkersAreAskedWithoutQuorum(t *testing.T) {
	worker, owner := &member{id: "worker", ffmpeg: ffmpeg.Off}, &member{id: "owner", slots: -1}
	startCluster(t, worker, owner)
	if err := worker.cfg.Node.Registry.Close(); err != nil { // the only voter
		t.Fatal(err)
	}
	testwait.Eventually(t, "the reports expire", func() bool { _, ok := owner.cfg.Node.Registry.Load("worker"); return !ok })
	if _, err := owner.Start(t.Context(), "talk", "main", smallSpec()); !errors.Is(err, ffmpeg.ErrMissing) {
		t.Errorf("got %v, want the worker's ErrMissing", err)
	}
}

func TestDrainEndsJobThatIsNotReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, notices, start := &Pool{closed: true}, 0, time.Now()
		err := p.supervise(t.Context(), nil, func() { notices++ })
		if took := time.Since(start); !errors.Is(err, errDraining) || notices != 1 || took != drainPoll+handoverTime {
			t.Errorf("got %v and %d notices after %v", err, notices, took)
		}
	})
}
