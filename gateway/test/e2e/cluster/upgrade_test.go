//go:build e2e && long && linux

package cluster_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2EClusterUpgrade replaces the nodes of the last release one at a time, while
// rooms are published, played and recorded.
func TestE2EClusterUpgrade(t *testing.T) { testUpgrade(t) }

// testUpgrade returns the number of frames that viewers have missed.
func testUpgrade(t *testing.T) (missing int) {
	t.Helper()
	current := gatewaytest.Build(t)
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{
		Program: harness.BuildRelease(t, harness.LastRelease), Flags: slices.Concat(harness.RecordFlags, drainFlags),
	})
	audiences, clients := startLiveRooms(t, c, 3, 3)
	camera := &recordingtest.Sender{Clip: recordingtest.Video(t, "H264", recordingtest.Large)}
	microphone := &recordingtest.Sender{Clip: recordingtest.Audio(t, "opus")}
	gatewaytest.PublishClips(t, harness.RecordRoom(t, c.Balancer.URL, "demo"), gatewaytest.Way{HTTP: c.HTTP()}, camera, microphone)
	harness.AwaitRecording(t, c.Balancer.URL, "demo", recording.Recording)
	checkHLS := watchHLS(t, c)
	machine := realtime.Watch(t)

	start := time.Now()
	for _, n := range c.Nodes {
		n.Program = current
		restart(n)
		harness.AwaitFlow(t, audiences...)
		checkHLS()
	}
	playback := harness.AwaitPlayback(t, start, audiences...)
	wantDecodableFrames(t, machine, "playback", playback)
	sent := camera.Sent()
	r := harness.StopRecording(t, c.Balancer.URL, "demo")
	harness.DecodeRecording(t, r)
	part := r.Parts[0]
	t.Logf("recorded by %v: %d of %d frames, gaps %+v", r.Nodes, part.Tracks[0].Frames, sent, part.Missing)

	wantMoved(machine, clients)
	if all := harness.RecordingsOf(t, c.Balancer.URL, "demo"); len(all) != 1 || len(r.Nodes) < 2 || r.Omitted != nil {
		t.Errorf("got %+v, want one recording that has moved and omits nothing", all)
	}
	if part.Tracks[0].Frames < sent-6 {
		machine.Errorf("got %d recorded frames, want at least %d", part.Tracks[0].Frames, sent-6)
	}
	return playback.Missing
}

// TestE2EOlderReleaseIsRefused tries to upgrade a cluster of 0.4.0 node by node, and then follows the advice.
func TestE2EOlderReleaseIsRefused(t *testing.T) {
	current := gatewaytest.Build(t)
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Program: harness.BuildRelease(t, harness.FourthRelease)})
	first := c.Nodes[0]
	harness.Request(t, 201, "POST", first.URL+"/v1/rooms", `{"name":"before"}`)
	first.Kill()
	first.Program = current
	first.Start()
	testwait.Eventually(t, "the upgrade step is logged", func() bool { return first.HasLogged("stop all nodes first") })
	if first.Ready(t.Context()) {
		t.Error("the node has joined the older ones")
	}
	for _, n := range c.Nodes[1:] {
		n.Kill()
	}
	for _, n := range c.Nodes[1:] {
		n.Program = current
		n.Start()
	}
	for _, n := range c.Nodes {
		n.WaitReady(harness.JoinLimit)
	}
	harness.Request(t, 200, "PATCH", first.URL+"/v1/rooms/before", `{"title":"After"}`)
}

// watchHLS plays the room "demo" by HLS in Chromium. The returned function checks that the
// video still moves, and that the player has never had to start again.
func watchHLS(t *testing.T, c *gatewaytest.Cluster) (check func()) {
	t.Helper()
	harness.Request(t, 200, "PATCH", c.Balancer.URL+"/v1/rooms/demo", `{"hls":true}`)
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	p := harness.Page{Page: browser.Open(c.Balancer.URL+"/play/demo?mode=hls", gatewaytest.PageOptions{})}
	p.Resize(480, 400) // pages are drawn in software
	p.Until(harness.PlaysHLS)
	p.Run(`((video) => {
		let position = video.currentTime, movedAt = performance.now();
		window.watched = {restarts: 0, stall: 0};
		video.addEventListener('emptied', () => watched.restarts++);
		setInterval(() => {
			if (video.currentTime !== position) [position, movedAt] = [video.currentTime, performance.now()];
			watched.stall = Math.max(watched.stall, performance.now() - movedAt);
		}, 50);
	})(q('#video'))`, nil)
	return func() {
		t.Helper()
		const frames = `q('#video').getVideoPlaybackQuality().totalVideoFrames`
		var before int
		p.Run(frames, &before)
		p.Until(fmt.Sprintf("%s > %d", frames, before+90)) // more than the player has buffered
		var watched struct{ Restarts, Stall float64 }
		p.Run("watched", &watched)
		t.Logf("HLS: %.0f restarts, longest stall %.0f ms", watched.Restarts, watched.Stall)
		if watched.Restarts > 0 {
			t.Error("the HLS player started again, want it to continue")
		}
	}
}
