//go:build e2e && long && linux

package encoders_test

import (
	"bytes"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// forwardedShow is ffmpeg publishing by SRT through a node that does not own the room, with viewers on all nodes.
type forwardedShow struct {
	owner   *gatewaytest.Member // also the leader, whose loss takes longest
	encoder *gatewaytest.Process
	viewers []*gatewaytest.Reel
}

// numberedVideo writes two minutes of H264 with a keyframe each second. Each frame ends in the
// number that gatewaytest.FrameNumber reads.
func numberedVideo(t *testing.T) string {
	t.Helper()
	second := recordingtest.FFmpeg(t, strings.Fields("-v error -f lavfi -i testsrc2=s=160x90:r=30:d=1 -c:v libx264 -preset ultrafast -threads 1 -f h264 -")...)
	var video []byte
	n := 0
	for _, unit := range slices.Repeat(bytes.Split([]byte(second), []byte{0, 0, 1})[1:], 120) {
		video = append(append(video, 0, 0, 0, 1), bytes.TrimRight(unit, "\x00")...)
		if isSlice := unit[0]&0x1f <= 5; isSlice {
			video = append(video, 0x80, 0x80, 0x80, byte(n>>7)|0x80, byte(n)|0x80)
			n++
		}
	}
	file := harness.WriteFileIn(t, t.TempDir(), "numbered.h264", video)
	harness.FFmpeg(t, "-r", "30", "-i", file, "-c", "copy", file+".mp4") // adds timestamps
	return file + ".mp4"
}

func startForwardedShow(t *testing.T) (s forwardedShow) {
	t.Helper()
	ffmpeg, video := gatewaytest.FFmpegs(t)[0], numberedVideo(t)
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: []string{"--srt", ":8890", "--relay", "always", "--ffmpeg", ffmpeg}})
	s.owner = c.Leader()
	room := harness.ClaimRoomOn(t, c, s.owner, "show")
	entry, err := url.Parse(harness.OtherNodes(c, s.owner)[0].URL)
	if err != nil {
		t.Fatal(err)
	}
	output := "srt://" + entry.Hostname() + ":8890?streamid=publish:" + room
	args := append([]string{"-re", "-i", video}, strings.Fields("-re -f lavfi -i sine -nostdin -v error -c:v copy -c:a aac -f mpegts "+output)...)
	s.encoder = gatewaytest.StartProcess(t, "ffmpeg", exec.Command(ffmpeg, args...), nil)
	hasSession := func(n *gatewaytest.Member, role string) bool {
		count, err := n.Metric(t.Context(), "sluice_sessions", role)
		return err == nil && count > 0
	}
	gatewaytest.Eventually(t, "the owner has the publisher", func() bool { return hasSession(s.owner, "publisher") })
	gatewaytest.Eventually(t, "each node has a viewer", func() bool {
		seen := &c.Play(c.Balancer.URL + "/whep/" + room).Seen
		harness.AwaitFrames(t, seen)
		s.viewers = append(s.viewers, seen)
		return !slices.ContainsFunc(c.Nodes, func(n *gatewaytest.Member) bool { return !hasSession(n, "viewer") })
	})
	return s
}

// ffmpeg never reconnects, so the entry node must keep its connection and find the stream a new
// owner. TestOwnerFails and TestOwnerDrains, in integration/encoders, check the pauses.
func TestE2EOwnerIsKilled(t *testing.T) {
	t.Parallel()
	const frames = 90 // more than can be on their way
	s := startForwardedShow(t)
	machine := realtime.Watch(t)
	s.owner.Kill()
	newest := 0
	for _, seen := range s.viewers {
		newest = max(newest, seen.Last())
	}
	gatewaytest.Eventually(t, "each viewer gets new frames", func() bool {
		if !s.encoder.Running() {
			machine.Fatalf("ffmpeg has ended: %v", s.encoder.Err())
		}
		return !slices.ContainsFunc(s.viewers, func(seen *gatewaytest.Reel) bool { return seen.Last() < newest+frames })
	})
}
