//go:build e2e && linux

package gateway_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/recording"
)

// The smoke tests run each real client once. They wait for results and set no
// limit on time or frame rate, so they pass on a slow or busy machine.

// smallCamera is the query of a publish page that needs little CPU.
const smallCamera = "?auto=1&codec=vp8&width=320&height=180&fps=30"

// startSmallFFmpeg publishes H.264 and Opus with little CPU.
func startSmallFFmpeg(t *testing.T, url string) *gatewaytest.FFmpeg {
	t.Helper()
	return gatewaytest.StartFFmpeg(t, url, gatewaytest.FFmpegOptions{Size: "320x180", Bitrate: "200k", GOP: 15})
}

// awaitPlayback waits until a page has decoded more video of a codec and more audio.
func awaitPlayback(viewer *gatewaytest.Page, codec string) gatewaytest.Report {
	before := viewer.Wait(codec, joinLimit, func(r gatewaytest.Report) bool { return r.In("video").Codec == codec })
	return viewer.Wait("more video and audio", joinLimit, func(r gatewaytest.Report) bool {
		w := windowBetween(before, r)
		return w.frames >= 15 && w.energy > 0
	})
}

// Chromium plays ffmpeg, with the gateway in either DTLS role.
func TestE2ESmokeFFmpeg(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	startSmallFFmpeg(t, node.URL+"/whip/demo")
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	awaitRoom(t, node, "demo")
	for _, passive := range []bool{false, true} {
		viewer := b.Open(node.URL+"/play/demo", gatewaytest.PageOptions{Passive: passive})
		if r := awaitPlayback(viewer, "video/H264"); strings.Contains(r.Answer, "a=setup:active") != passive {
			t.Errorf("passive viewer %t: wrong DTLS role in the answer\n%s", passive, r.Answer)
		}
		checkNoPageErrors(t, viewer)
		viewer.Close()
	}
}

// Chromium publishes and plays, and both sides restart ICE within their sessions.
func TestE2ESmokeChromium(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	publisher := publishFromPage(t, b, node.URL+"/publish/demo"+smallCamera)
	viewer := b.Open(node.URL+"/play/demo", gatewaytest.PageOptions{})
	awaitPlayback(viewer, "video/VP8")
	for _, page := range []*gatewaytest.Page{viewer, publisher} {
		before := page.Report()
		page.RestartICE()
		page.Wait("a connection with new ICE credentials", joinLimit, func(r gatewaytest.Report) bool {
			return r.State == "connected" && ufrag(r.Answer) != ufrag(before.Answer)
		})
		awaitPlayback(viewer, "video/VP8")
		if got := page.Report().Session; got != before.Session {
			t.Errorf("got session %s after the restart, want %s", got, before.Session)
		}
	}
	checkNoPageErrors(t, publisher, viewer)
}

// Clients behind a NAT or firewall publish and play over TURN, TCP port 443 and IPv6.
func TestE2ESmokeTURNAndFirewalls(t *testing.T) {
	t.Parallel()
	for _, w := range topologies() {
		if !w.smoke {
			continue
		}
		t.Run(w.name, func(t *testing.T) {
			r := w.build(t)
			options := gatewaytest.FarOptions{URL: r.node.URL, Room: "far", Publishes: true, Plays: true, Relay: w.relay}
			// The report follows the viewer's first packets.
			var got []string
			for _, url := range gatewaytest.StartFar(t, r.site.Client, options, r.roots).Report(joinLimit).Sessions {
				got = append(got, r.transport(t, url))
			}
			if want := []string{w.transport, w.transport}; !slices.Equal(got, want) {
				t.Errorf("got transports %v, want %v", got, want)
			}
		})
	}
}

// The Raft leader, which owns a live room, is killed. Its clients resume on another node.
func TestE2ESmokeFailover(t *testing.T) {
	t.Parallel()
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{})
	leader := c.Leader()
	live := startBroadcast(t, c, leader, "live")
	defer live.stop()
	leader.Kill()
	live.awaitRecovery(t, time.Now())
	leader.Start()
	leader.WaitReady(joinLimit)
}

// A recording of ffmpeg matches its manifest, decodes, and plays in Chromium.
func TestE2ESmokeRecording(t *testing.T) {
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: recordFlags})
	publisher := startSmallFFmpeg(t, recordRoom(t, node.URL, "demo"))
	awaitRecording(t, node.URL, "demo", recording.Recording)
	from := publisher.Frames()
	page := openPlayer(t, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}))
	gatewaytest.Eventually(t, "ffmpeg has sent 60 more frames", func() bool { return publisher.Frames() >= from+60 })
	r := stopRecording(t, node.URL, "demo")
	decodeRecording(t, r)
	resumeDownload(t, r.Parts[0].URL)
	page.Eval(fmt.Sprintf(`void (v.src = %q, v.playbackRate = 4, v.play())`, r.Parts[0].URL), nil)
	page.WaitFor(`v.ended && !v.error && v.videoWidth === 320`, joinLimit)
}
