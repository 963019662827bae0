//go:build e2e && linux

package workers

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// systemFFmpeg is the one that scripts/deps installs from the distribution.
const systemFFmpeg = "/usr/bin/ffmpeg"

func vp8Frames(t *testing.T) (list []frameio.Packet) {
	t.Helper()
	clip, err := exec.Command(systemFFmpeg, strings.Fields("-v error -f lavfi -i testsrc2=s=160x90:r=15 -frames:v 6 -c:v libvpx -auto-alt-ref 0 -f ivf -")...).Output()
	if err != nil {
		t.Fatal(err)
	}
	for r := frameio.NewIVFReader(bytes.NewReader(clip)); len(list) < 6; {
		p, err := r.Read()
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, p)
	}
	return list
}

// startWorking starts a job, checks where it runs, and passes frames through it.
func startWorking(t *testing.T, m *member, room, wantNode string, source []frameio.Packet) encoder.Job {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*testwait.HangGuard)
	t.Cleanup(cancel)
	job, err := m.Start(ctx, room, "main", smallSpec())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { job.Close() })
	if job.Node() != wantNode {
		t.Fatalf("%s runs on %s, want %s", room, job.Node(), wantNode)
	}
	for _, p := range source {
		if err := job.Write(p.Millis+10_000, p.Key, p.Data); err != nil {
			t.Fatal(err)
		}
	}
	var next [2]int
	for range 2 * len(source) {
		rung, p, err := job.Read()
		if err != nil {
			t.Fatal(err)
		}
		if want := source[next[rung]]; p.Millis != want.Millis+10_000 || p.Key != want.Key || len(p.Data) == 0 {
			t.Fatalf("rung %d frame %d: got %d ms, key %v and %d bytes", rung, next[rung], p.Millis, p.Key, len(p.Data))
		}
		next[rung]++
	}
	return job
}

func TestE2EJobsFillTheOwnerThenItsRegion(t *testing.T) {
	source := vp8Frames(t)
	owner := &member{id: "owner", region: "eu", ffmpeg: systemFFmpeg, slots: 1}
	near := &member{id: "near", region: "eu", ffmpeg: systemFFmpeg, slots: 1}
	far := &member{id: "far", region: "us", ffmpeg: systemFFmpeg}
	startCluster(t, owner, near, far, &member{id: "old", region: "eu", old: true})
	testwait.Eventually(t, "capacity is reported", func() bool { l, _ := owner.cfg.Node.Registry.Load("far"); return l.TranscodeCores == 3 })
	if cpu := far.cfg.FFmpeg.CPU(); cpu != 0 {
		t.Errorf("a node without jobs has run ffmpeg for %v", cpu)
	}

	for _, m := range []*member{near, far} { // on a busy machine, a trial may outlast acceptTimeout
		if _, err := m.cfg.Encoder.Speed(t.Context(), frames.H264); err != nil {
			t.Fatal(err)
		}
	}
	startWorking(t, owner, "a", "owner", source)
	onNear := startWorking(t, owner, "b", "near", source)
	far.overloaded.Store(true)
	if _, err := owner.Start(t.Context(), "c", "main", smallSpec()); !errors.Is(err, ErrNoCapacity) {
		t.Fatalf("got %v, want ErrNoCapacity", err)
	}
	far.overloaded.Store(false)

	// A draining worker gives notice, and the replacement goes elsewhere.
	near.cfg.Node.SetAccepting(false)
	ended := make(chan error, 1)
	go func() { _, _, err := onNear.Read(); ended <- err }()
	select {
	case <-onNear.Draining():
	case err := <-ended:
		t.Fatalf("the job ended without notice: %v", err)
	}
	onFar := startWorking(t, owner, "b", "far", source)
	onNear.Close()
	t.Log("the replaced job ended:", <-ended)
	near.Close()
	if n := near.cfg.FFmpeg.Running(); n != 0 || owner.stats.failed[delegated].Load() != 0 {
		t.Errorf("after the handover, %d children run and %d jobs have failed", n, owner.stats.failed[delegated].Load())
	}

	// A worker ends a job whose frames are out of bounds, and says why.
	if err := onFar.Write(1<<62, false, []byte{0}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := onFar.Read(); !errors.Is(err, encoder.ErrInvalid) || owner.failures.count("far") != 1 {
		t.Errorf("got %v and %d failures, want ErrInvalid and 1", err, owner.failures.count("far"))
	}

	// A reservation competes with jobs.
	mix := encoder.Spec{Source: frames.Track{Kind: "video", Codec: frames.H264, Width: 16000, Height: 16000}, FPS: 240}
	if _, err := far.Reserve(t.Context(), mix, func(error) {}); !errors.Is(err, ErrNoCapacity) {
		t.Errorf("got %v for a huge reservation, want ErrNoCapacity", err)
	}
	release, err := far.Reserve(t.Context(), encoder.Spec{Source: frames.Track{Kind: "audio"}}, func(error) {})
	if err != nil || far.cfg.Node.Load().TranscodeCores >= 3 {
		t.Fatalf("got %v and the report %+v", err, far.cfg.Node.Load())
	}
	release()
	testwait.Eventually(t, "all capacity is free and measured", func() bool {
		l := far.cfg.Node.Load()
		return l.TranscodeCores == 3 && l.TranscodeSpeed > 0
	})
}
