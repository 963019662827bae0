//go:build e2e && long && linux

package cluster_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
	"github.com/sluicemedia/sluice/whep"
)

const firstRelease = "77cc350"

// buildRelease builds the program at a commit of this repository and returns its path.
func buildRelease(t *testing.T, commit string) string {
	t.Helper()
	dir := t.TempDir()
	archive := filepath.Join(dir, "source.tar")
	for _, args := range [][]string{
		{"git", "-C", gatewaytest.Root(t), "archive", "-o", archive, commit},
		{"tar", "-xf", archive},
		{"go", "build", "-buildvcs=false", "-o", "sluice", "."},
	} {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
	}
	return filepath.Join(dir, "sluice")
}

// TestE2EClusterUpgrade replaces the nodes of the first release one at a time, while
// rooms are published, played and recorded.
func TestE2EClusterUpgrade(t *testing.T) {
	current := gatewaytest.Build(t)
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{
		Program: buildRelease(t, firstRelease), Flags: slices.Concat(harness.RecordFlags, []string{"--drain-deadline", "30s"}),
	})
	audiences, clients := startLiveRooms(t, c, 3, 9)
	camera := &recordingtest.Sender{Clip: recordingtest.Video(t, "H264", recordingtest.Large)}
	microphone := &recordingtest.Sender{Clip: recordingtest.Audio(t, "opus")}
	gatewaytest.PublishClips(t, harness.RecordRoom(t, c.Balancer.URL, "demo"), gatewaytest.Way{HTTP: c.HTTP()}, camera, microphone)
	harness.AwaitRecording(t, c.Balancer.URL, "demo", recording.Recording)
	harness.Pause(t, 2*settleTime)

	start := time.Now()
	for _, n := range c.Nodes {
		n.Stop(45 * time.Second)
		n.Program = current
		n.Start()
		n.WaitReady(harness.JoinLimit)
		harness.Pause(t, 2*settleTime)
	}
	playback := summarizePlayback(t, start, time.Now().Add(-settleTime), audiences...)
	sent := camera.Sent()
	r := harness.StopRecording(t, c.Balancer.URL, "demo")
	harness.DecodeRecording(t, r)
	part := r.Parts[0]
	t.Logf("playback: %v; recorded by %v: %d of %d frames, gaps %+v", playback, r.Nodes, part.Tracks[0].Frames, sent, part.Missing)

	if playback.missing > 0 {
		t.Errorf("viewers missed %d frames, want 0", playback.missing)
	}
	for _, client := range clients {
		if client.Count(string(whep.Lost)) > 0 || client.Count(string(whep.Moved)) == 0 {
			t.Errorf("got the steps %v, want a move and no lost session", client.Steps())
		}
	}
	if all := harness.RecordingsOf(t, c.Balancer.URL, "demo"); len(all) != 1 || len(r.Nodes) < 2 || r.Omitted != nil {
		t.Errorf("got %+v, want one recording that has moved and omits nothing", all)
	}
	if part.Tracks[0].Frames < sent-6 {
		t.Errorf("got %d recorded frames, want at least %d", part.Tracks[0].Frames, sent-6)
	}
}
