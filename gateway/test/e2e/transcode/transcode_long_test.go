//go:build e2e && long && linux

package transcode_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// ladderVersions runs a test with each version of ffmpeg.
func ladderVersions(t *testing.T, body func(t *testing.T, program string)) {
	t.Helper()
	for i, program := range gatewaytest.FFmpegs(t) {
		t.Run([]string{"old", "new"}[i], func(t *testing.T) { body(t, program) })
	}
}

// jobNode returns the node that runs the publication's job, which may be overloaded, or "".
func jobNode(room fixture.LadderRoom) string {
	room.T.Helper()
	var p fixture.LadderPublication
	_, body := room.Send("GET", room.Path()+"/publications/main", "")
	if json.Unmarshal([]byte(body), &p) != nil || p.Transcode.State != "running" {
		return ""
	}
	return p.Transcode.Node
}

func awaitJob(room fixture.LadderRoom) (node string) {
	room.T.Helper()
	testwait.Within(room.T, harness.UIHangGuard, "a job runs", func() bool { node = jobNode(room); return node != "" })
	return node
}

// killAndStop returns how long the rung takes to return after each signal. It returns from the
// keyframe cache, which is 7 s long at the kill.
func (l ladderLab) killAndStop() (killed, stopped time.Duration) {
	l.T.Helper()
	viewer := gatewaytest.ViewPackets(l.T, l.Base, "demo", fixture.CodecNamed(l.T, "VP8"))
	fixture.LadderAwaitFrames(l.T, viewer, 10)
	testwait.Eventually(l.T, "the source's keyframe is 7 s old", func() bool { return l.source.Sent()%(10*30) >= 7*30 })
	killed = l.interrupt(viewer, syscall.SIGKILL)
	fixture.LadderAwaitFrames(l.T, viewer, 60)
	stopped = l.interrupt(viewer, syscall.SIGSTOP)
	l.finish()
	return killed, stopped
}

func TestE2ETranscodeKilledAndStopped(t *testing.T) {
	t.Parallel()
	ladderVersions(t, func(t *testing.T, program string) { newLadderLab(t, program, "160x90", "100k").killAndStop() })
}

// The program passes the probe and the trial, but its jobs neither read nor write.
func TestE2ETranscodeUnreadPipe(t *testing.T) {
	program := filepath.Join(t.TempDir(), "ffmpeg")
	script := fmt.Sprintf("#!/bin/sh\ncase \"$*\" in *matroska*flv*) exec /bin/sleep 600;; esac\nexec %q \"$@\"\n", gatewaytest.FFmpegs(t)[0])
	if err := os.WriteFile(program, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	l := newLadderLab(t, program, "640x360", "2000k")
	logged := func() int { return strings.Count(strings.Join(l.node.Output(), "\n"), "transcoding failed") }
	testwait.Eventually(t, "the first job has stalled", func() bool { return logged() > 0 })
	l.Await("unavailable", "stalled")
	if n := logged(); n != 1 {
		t.Errorf("got %d log entries for two stalls, want 1", n)
	}
	l.finish()
}

func TestE2ETranscodeMissingProgram(t *testing.T) {
	program := filepath.Join(t.TempDir(), "ffmpeg")
	if err := os.WriteFile(program, []byte("#!/nonexistent\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	l := newLadderLab(t, program, "160x90", "100k", "--transcode-ladder", "44:30k")
	l.Await("unavailable", "ffmpeg-missing")
	sent := l.source.Sent()
	testwait.Eventually(t, "the source has sent another second", func() bool { return l.source.Sent() > sent+30 })
	l.finish()
}

func TestE2ETranscodeEdgeAndMove(t *testing.T) {
	t.Parallel()
	moveTranscodedRoom(t, "160x90", "100k")
}

// moveTranscodedRoom plays a room whose only viewer is on an edge and lacks the source's codec.
// The viewer keeps its session while the room and its publisher move to another node. The result
// is its longest pause.
func moveTranscodedRoom(t *testing.T, size, rate string) (longest time.Duration) {
	t.Helper()
	nodes := gatewaytest.StartNodes(t, 3, func(c *gateway.Config) { c.Relay, c.FFmpeg, c.TranscodeSlots = "always", gatewaytest.FFmpegs(t)[0], 2 })
	room := fixture.NewLadderRoom(t, nodes[0].Client, nodes[0].LocalURL(), "demo", "")
	sender, _ := harness.LadderSender(t, size, rate, "2", "")
	gatewaytest.PublishClips(t, room.WHIP(), gatewaytest.Way{}, sender)
	room.Await("idle", "")
	name := fixture.AsNode(nodes[0]).OwnerOf("demo")
	i := slices.IndexFunc(nodes, func(n *gatewaytest.Node) bool { return fixture.AsNode(n).Name() == name })
	owner, edge := nodes[i], nodes[(i+1)%len(nodes)]
	room.Base = edge.LocalURL()
	viewer := gatewaytest.ViewPackets(t, edge.LocalURL(), "demo", fixture.CodecNamed(t, "VP8"))
	fixture.LadderAwaitFrames(t, viewer, 30)
	if got := awaitJob(room); got != name {
		t.Errorf("got the job on %s, want it on the owner %s", got, name)
	}

	fixture.AsNode(owner).Drain(time.Minute)
	_, last := fixture.LadderAwaitFrames(t, viewer, 1)
	play := func(frames int) {
		for range frames {
			_, at := fixture.LadderAwaitFrames(t, viewer, 1)
			longest, last = max(longest, at.Sub(last)), at
		}
	}
	testwait.Eventually(t, "the publisher and the job have left the old owner", func() bool {
		play(3)
		info, _ := owner.Rooms().Info("demo") // without the room, it has no publications
		isLocal := func(p sfu.PublicationInfo) bool { return len(p.Path) == 0 }
		node := jobNode(room)
		return !slices.ContainsFunc(info.Publications, isLocal) && node != "" && node != name
	})
	play(len(viewer.Packets) + 60)
	return longest
}
