//go:build e2e && long && linux

package transcode_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testproc"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// workersBed is a cluster in which n1 owns a room but takes no jobs, with a viewer that
// can play only a rung.
type workersBed struct {
	*gatewaytest.Cluster
	t      *testing.T
	dir    string // holds each node's process ID
	room   string
	viewer *gatewaytest.Viewer
}

func startWorkersBed(t *testing.T, ffmpeg, size string) *workersBed {
	t.Helper()
	b := &workersBed{t: t, dir: t.TempDir()}
	program := filepath.Join(b.dir, "sluice")
	script := fmt.Sprintf(`#!/bin/sh
		for arg; do case $arg in n[0-9]) node=$arg; echo $$ >'%s'/$node;; esac; done
		export SLUICE_TRANSCODE_SLOTS=2
		[ "$node" != n1 ] || export SLUICE_TRANSCODE_SLOTS=-1
		exec '%s' "$@"`, b.dir, gatewaytest.Build(t))
	if err := os.WriteFile(program, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	b.Cluster = gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Lab: true, Program: program, Flags: []string{"--ffmpeg", ffmpeg}})
	owner := b.Node("n1")
	for i := 0; b.room == ""; i++ {
		room := fmt.Sprint("talk", i)
		if status, body, err := b.Ask(t.Context(), http.MethodPost, owner.URL+"/v1/rooms", `{"name":"`+room+`","transcode":"auto"}`); status != http.StatusCreated {
			t.Fatalf("create a room: %d %s, %v", status, body, err)
		}
		if _, at, _ := b.Claim(t.Context(), owner.URL, room); at == owner.Name {
			b.room = room
		}
	}
	gatewaytest.StartFFmpeg(t, owner.URL+"/whip/"+b.room, gatewaytest.FFmpegOptions{Size: size, FPS: 15, GOP: 30, Bitrate: "300k", Muted: true, Namespace: b.Outside})
	gatewaytest.Eventually(t, "the publication is live", func() bool {
		return harness.CallCluster[struct{ Live bool }](t, b.Cluster, http.StatusOK, http.MethodGet, owner.URL+"/v1/rooms/"+b.room+"/publications/main").Live
	})
	codecs := gatewaytest.Codecs()
	vp8 := codecs[slices.IndexFunc(codecs, func(c gatewaytest.Codec) bool { return strings.EqualFold(c.Name, "VP8") })]
	b.viewer = gatewaytest.ViewBy(t, owner.URL, b.room, b.OutsideWay(), vp8)
	return b
}

// worker waits until a node other than except runs the job, and returns it.
func (b *workersBed) worker(except string) (n *gatewaytest.Member) {
	b.t.Helper()
	type publication struct{ Transcode struct{ State, Node string } }
	gatewaytest.Eventually(b.t, "a worker runs the job", func() bool {
		s := harness.CallCluster[publication](b.t, b.Cluster, http.StatusOK, http.MethodGet, b.Node("n1").URL+"/v1/rooms/"+b.room+"/publications/main").Transcode
		if s.State == "running" && s.Node != except {
			n = b.Node(s.Node)
		}
		return n != nil
	})
	return n
}

// longestPause reads frames until 15 have come after the call, and returns the longest
// time between two since the given time.
func (b *workersBed) longestPause(since time.Time) (longest time.Duration) {
	b.t.Helper()
	now, last := time.Now(), since
	for fresh := 0; fresh < 15; {
		select {
		case f := <-b.viewer.Frames:
			if f.At.After(last) {
				longest, last = max(longest, f.At.Sub(last)), f.At
			}
			if f.At.After(now) {
				fresh++
			}
		case <-time.After(testwait.HangGuard):
			b.t.Fatal("the viewer gets no frames")
		}
	}
	return longest
}

// children returns the process IDs of a node's children.
func (b *workersBed) children(n *gatewaytest.Member) (pids []int) {
	parent, _ := os.ReadFile(filepath.Join(b.dir, n.Name))
	all, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range all {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if stat := workersStat(pid); stat != nil && stat[1] == strings.TrimSpace(string(parent)) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// workersStat returns the fields of a live process's stat file from its state on, or nil.
func workersStat(pid int) []string {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if _, rest, ok := strings.Cut(string(stat), ") "); ok && rest[0] != 'Z' {
		return strings.Fields(rest)
	}
	return nil
}

// workerFault is a way to break the node that runs a job.
type workerFault struct {
	name   string
	apply  func(t *testing.T, w *gatewaytest.Member, child int)
	repair func(*gatewaytest.Member)
	limit  time.Duration // of the viewer's pause, for TestE2EWorkerFailureFigures
}

var workerFaults = []workerFault{
	{"killed", func(t *testing.T, w *gatewaytest.Member, child int) {
		testproc.Suspend(t, child) // so that it cannot notice its pipes closing
		w.Kill()
	}, nil, 5 * time.Second},
	{"frozen", func(_ *testing.T, w *gatewaytest.Member, _ int) { w.Freeze() }, (*gatewaytest.Member).Thaw, 5 * time.Second},
	{"cut", func(_ *testing.T, w *gatewaytest.Member, _ int) { w.Cut() }, nil, 5 * time.Second},
	{"ffmpeg-killed", func(_ *testing.T, _ *gatewaytest.Member, child int) {
		_ = syscall.Kill(child, syscall.SIGKILL)
	}, nil, 5 * time.Second},
	{"drained", func(_ *testing.T, w *gatewaytest.Member, _ int) { w.Terminate() }, nil, time.Second},
}

// breakWorker waits until the job has moved to another node, and returns how long the viewer
// got no frames. The next worker usually has to run its trial first.
func (b *workersBed) breakWorker(fault workerFault) time.Duration {
	t := b.t
	t.Helper()
	b.longestPause(time.Now())
	// The first job may be replaced once the source's rates are known.
	var first *gatewaytest.Member
	var children []int
	gatewaytest.Eventually(t, "one job runs", func() bool {
		first = b.worker("")
		children = b.children(first)
		return len(children) == 1 && len(b.children(b.Node("n2")))+len(b.children(b.Node("n3"))) == 1
	})
	if cpu, err := b.Node("n1").Metric(t.Context(), "sluice_ffmpeg_cpu_seconds_total", ""); err != nil || cpu != 0 {
		t.Fatalf("the owner has run ffmpeg for %g s (%v)", cpu, err)
	}
	began := time.Now()
	fault.apply(t, first, children[0])
	b.worker(first.Name)
	if fault.repair != nil {
		fault.repair(first)
	}
	gatewaytest.Eventually(t, "the first worker's ffmpeg exits", func() bool { return workersStat(children[0]) == nil })
	return b.longestPause(began)
}

// The faults take the versions of ffmpeg in turn.
func TestE2EWorkerFailure(t *testing.T) {
	for i, fault := range workerFaults {
		t.Run(fault.name, func(t *testing.T) {
			startWorkersBed(t, gatewaytest.FFmpegs(t)[i%2], "160x90").breakWorker(fault)
		})
	}
}
