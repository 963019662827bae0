//go:build e2e && long && linux

// Package latency_test measures the latency settings in browsers.
package latency_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	fps              = 30
	keyframeInterval = 2 * time.Second
)

// startShow publishes H264 and Opus with the marks of harness.WatchMarks to the room "show".
// The publisher ignores keyframe requests, so each viewer starts from the cache.
func startShow(t *testing.T, latency string) *gatewaytest.Binary {
	t.Helper()
	video, file := filepath.Join(t.TempDir(), "video.mp4"), filepath.Join(t.TempDir(), "show.mp4")
	harness.FFmpeg(t, "-f", "lavfi", "-i", "testsrc2=s=320x180:r=30:d=2,drawbox=w=32:h=32:c=black:t=fill,drawbox=w=32:h=32:c=white:t=fill:enable='between(mod(n,30),15,20)'",
		"-c:v", "libx264", "-preset", "ultrafast", "-g", "60", "-b:v", "600k", video)
	// A loop of encoded audio would shift at each repetition.
	harness.FFmpeg(t, "-stream_loop", "-1", "-i", video, "-f", "lavfi", "-i", "aevalsrc='0.8*sin(2*PI*1000*t)*between(t,0.5,0.6)':s=48000:d=2,aloop=-1:48000,asetpts=N/SR/TB",
		"-t", "180", "-c:v", "copy", "-c:a", "libopus", "-compression_level", "0", "-ac", "2", file)
	node := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--turn", "off"}})
	harness.Request(t, 201, "POST", node.URL+"/v1/rooms", fmt.Sprintf(`{"name":"show","latency":%q}`, latency))
	gatewaytest.StartProcess(t, "publisher", exec.Command(gatewaytest.Tool(t, "ffmpeg"), harness.LadderPublishArgs(file, node.URL+"/whip/show")...), nil)
	harness.AwaitRoom(t, node, "show")
	return node
}

func awaitVideo(page *gatewaytest.Page) {
	page.Wait("video", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.Presented > 0 })
}

// playback describes the frames that a page presented in a period.
type playback struct {
	// The medians from a frame's last packet to its presentationTime and its expectedDisplayTime.
	// Without a buffer, Chromium's estimate of the latter differs by up to three refreshes
	// between equal sessions, and can even precede the packet.
	delay, expected time.Duration

	longest   time.Duration // for which a frame was shown
	presented float64       // percent of the publisher's frames
}

func (p playback) String() string {
	return fmt.Sprintf("%v from receipt to presentation (%v to expected display), %.1f %% of the frames presented, at most %v apart",
		p.delay, p.expected, p.presented, p.longest)
}

// measure watches the page's video for a period, independently of the player's own statistics.
func measure(t *testing.T, page *gatewaytest.Page, length time.Duration) (p playback) {
	t.Helper()
	page.Eval(`(() => {
		const video = document.querySelector('video'), shown = window.shown = [];
		const next = () => video.requestVideoFrameCallback((_, frame) => { shown.push(frame); next(); });
		next();
	})()`, nil)
	harness.Pause(t, length)
	var frames []struct {
		ReceiveTime, PresentationTime, ExpectedDisplayTime, PresentedFrames float64
		RTPTimestamp                                                        uint32
	}
	page.Eval("shown", &frames)
	if len(frames) < 2 {
		t.Fatalf("got %d frames in %v", len(frames), length)
	}
	var delays, expected []time.Duration
	for i, f := range frames[1:] {
		delays = append(delays, harness.Milliseconds(f.PresentationTime-f.ReceiveTime))
		expected = append(expected, harness.Milliseconds(f.ExpectedDisplayTime-f.ReceiveTime))
		// A busy page gets no callback for some of the presented frames.
		p.longest = max(p.longest, harness.Milliseconds((f.PresentationTime-frames[i].PresentationTime)/max(1, f.PresentedFrames-frames[i].PresentedFrames)))
	}
	first, last := frames[0], frames[len(frames)-1]
	p.delay, p.expected = harness.Percentile(delays, 50), harness.Percentile(expected, 50)
	p.presented = 100 * (last.PresentedFrames - first.PresentedFrames) / (float64(last.RTPTimestamp-first.RTPTimestamp) / 90000 * fps)
	return p
}
