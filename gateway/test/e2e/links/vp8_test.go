//go:build e2e && linux

package links_test

import (
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// vp8Publisher is for Firefox, whose new profiles lack H264. Like ffmpeg, it ignores keyframe requests.
func vp8Publisher(t *testing.T, gop int) publisher {
	t.Helper()
	frames := encodeVP8(t, gop)
	return func(t *testing.T, from *gatewaytest.Namespace, url string) {
		t.Helper()
		video := &recordingtest.Sender{Clip: recordingtest.FakeVideo("VP8", recordingtest.Small), Edit: func(at time.Duration, f *recordingtest.Frame) {
			f.Data = frames[int(math.Round(at.Seconds()*frameRate))%len(frames)]
		}}
		gatewaytest.PublishClips(t, url, wayFrom(t, from), video, &recordingtest.Sender{Clip: recordingtest.Tone(t)})
	}
}

func encodeVP8(t *testing.T, gop int) [][]byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "clip.ivf")
	harness.FFmpeg(t, append(strings.Fields("-f lavfi -i testsrc2=s=640x360:r=30 "+videoOptions(gop)+" -c:v libvpx -deadline realtime -cpu-used 8"), path)...)
	return harness.ReadIVF(t, path)
}
