//go:build e2e && long && linux

package recording_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2ERecordRealPublishers records ffmpeg and Chromium, and plays each recording to
// its end in Chromium.
func TestE2ERecordRealPublishers(t *testing.T) {
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: append(harness.RecordFlags, "--record-ffmpeg", gatewaytest.Tool(t, "ffmpeg"))})
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for _, room := range []string{"ffmpeg", "h264", "vp8", "vp9", "av1", "simulcast", "svc"} {
		t.Run(room, func(t *testing.T) {
			url := harness.RecordRoom(t, n.URL, room)
			var sent func() int
			if room == "ffmpeg" {
				sent = harness.StartSmallFFmpeg(t, url).Frames
			} else {
				page := publishForRecording(t, b, n, room)
				defer page.Close()
				sent = harness.EncodedFrames(page)
			}
			gatewaytest.Eventually(t, "the recording has media", func() bool { return fixture.HasMedia(harness.RecordingsOf(t, n.URL, room)) })
			from := sent()
			gatewaytest.Eventually(t, "30 more frames are sent", func() bool { return sent() >= from+30 })
			r := harness.StopRecording(t, n.URL, room)
			part := r.Parts[0]
			t.Logf("%s, %d ms, by %s: %+v, gaps %+v", part.File, part.Duration, part.Sync, part.Tracks, part.Missing)
			harness.DecodeRecording(t, r, map[string][]string{"svc": {"-c:v", "libvpx-vp9"}}[room]...)
			whole := r.Complete || len(part.Missing) == 1 && part.Missing[0].At == 0 // the first frame may be incomplete
			if !whole || http.DetectContentType(harness.Request(t, 200, "GET", part.ThumbnailURL, "")) != "image/jpeg" {
				t.Error("want it complete, with a thumbnail")
			}
			p := openPlayer(t, b)
			defer p.Close()
			p.Eval(fmt.Sprintf(`void (v.src = %q, v.playbackRate = 4, v.play())`, part.URL), nil)
			p.WaitFor(`v.ended && !v.error`, harness.JoinLimit)
		})
	}
}

// publishForRecording publishes from Chromium in the codec or the layers that name the room.
func publishForRecording(t *testing.T, b *gatewaytest.Browser, n *gatewaytest.Binary, room string) *gatewaytest.Page {
	t.Helper()
	switch room {
	case "simulcast":
		return harness.PublishEncodings(t, b, n, room, "video/H264", harness.SimulcastEncodings)
	case "svc":
		return harness.PublishEncodings(t, b, n, room, "video/VP9", `[{scalabilityMode: 'L3T3_KEY'}]`)
	}
	return harness.PublishFromPage(t, b, fmt.Sprintf("%s/publish/%s?auto=1&width=160&height=90&fps=15&codec=%[2]s", n.URL, room))
}

// TestE2ERecordDrain stops the owner of a room that is recorded.
func TestE2ERecordDrain(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{Flags: harness.RecordFlags})
	camera := &recordingtest.Sender{Clip: recordingtest.Video(t, "H264", recordingtest.Small)}
	gatewaytest.PublishClips(t, harness.RecordRoom(t, c.Balancer.URL, "demo"), gatewaytest.Way{HTTP: c.HTTP()}, camera, &recordingtest.Sender{Clip: recordingtest.Audio(t, "opus")})
	// record waits until the recording has grown by about two seconds.
	record := func(base string) (r fixture.RecordingJSON) {
		from := harness.AwaitRecording(t, base, "demo", recording.Recording).Bytes
		gatewaytest.Eventually(t, "the recording grows", func() bool {
			r = harness.RecordingsOf(t, base, "demo")[0]
			return r.Bytes > from+30_000
		})
		return r
	}
	owner := c.Node(record(c.Balancer.URL).Nodes[0])
	owner.Stop(harness.JoinLimit)
	other := harness.OtherNodes(c, owner)[0]
	record(other.URL)
	r := harness.StopRecording(t, other.URL, "demo")
	harness.DecodeRecording(t, r)
	if all := harness.RecordingsOf(t, other.URL, "demo"); len(all) != 1 || len(r.Nodes) != 2 || r.Omitted != nil {
		t.Errorf("got %+v, want one whole recording by two nodes", all)
	}
}
