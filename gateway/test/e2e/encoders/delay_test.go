//go:build e2e && long && bench && linux

package encoders_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// startWithLastRelease starts a node of this tree, and one of the last release.
func startWithLastRelease(t *testing.T) (nodes [2]*gatewaytest.Binary) {
	t.Helper()
	for side, program := range []string{gatewaytest.Build(t), harness.BuildRelease(t, harness.LastRelease)} {
		nodes[side] = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{
			Command: []string{program},
			Flags:   []string{"--rtmp", "127.0.0.1:0", "--srt", "127.0.0.1:0", "--ffmpeg", gatewaytest.FFmpegs(t)[0], "--turn", "off"},
		})
	}
	return nodes
}

// One encoder sends to both nodes, and Chromium plays both. Each pair has a new stream, so that its
// viewer starts the conversion.
func TestE2EDelayAndLipSync(t *testing.T) {
	const marks, catchUpTime, margin = 3, 2 * time.Second, 35 * time.Millisecond // the margin is one frame
	nodes, clip := startWithLastRelease(t), encodeShow(t, 60, "-s 64x36")
	browser := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for _, protocol := range []string{"rtmp", "srt"} {
		t.Run(protocol, func(t *testing.T) {
			var pictures, sounds, offsets [2][]time.Duration
			for pair := range realtime.Pairs {
				room := fmt.Sprint(protocol, pair)
				first, second := pair%2, 1-pair%2 // the order of connecting and of loading may matter
				stop := sendClip(t, clip, createMeasuredRoom(t, nodes[first], room)[protocol], createMeasuredRoom(t, nodes[second], room)[protocol])
				harness.AwaitRoom(t, nodes[1], room)
				harness.Pause(t, time.Second) // the viewers join a running stream
				var pages [2]*gatewaytest.Page
				for _, side := range []int{first, second} {
					pages[side] = harness.PlayMarks(browser, nodes[side].URL, room)
				}
				from := time.Now().Add(catchUpTime)
				for side, page := range pages {
					offsets[side] = append(offsets[side], harness.Percentile(harness.AwaitMarkOffsets(t, page, from, marks), 50).Abs())
				}
				for side, page := range pages {
					pictures[side] = append(pictures[side], max(0, harness.MarkLag(page, pages[1-side], "flashes", from)))
					sounds[side] = append(sounds[side], max(0, harness.MarkLag(page, pages[1-side], "beeps", from)))
				}
				harness.CheckNoPageErrors(t, pages[:]...)
				pages[0].Close()
				pages[1].Close()
				stop()
			}
			realtime.Compare(t, "picture behind the other viewer's", pictures[0], pictures[1], margin)
			realtime.Compare(t, "sound behind the other viewer's", sounds[0], sounds[1], margin)
			realtime.Compare(t, "offset of the sound", offsets[0], offsets[1], margin)
		})
	}
}

// One encoder sends to both nodes, and ffmpeg copies the live HLS of each.
func TestE2EHLSLipSync(t *testing.T) {
	const margin = 25 * time.Millisecond // one frame of AAC
	nodes, clip := startWithLastRelease(t), encodeShow(t, 60, "-s 64x36")
	for _, protocol := range []string{"rtmp", "srt"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			var medians [2][]time.Duration
			for pair := range realtime.Pairs {
				room := fmt.Sprint(protocol, pair)
				stop := sendClip(t, clip, createMeasuredRoom(t, nodes[0], room)[protocol], createMeasuredRoom(t, nodes[1], room)[protocol])
				for _, side := range []int{pair % 2, 1 - pair%2} {
					n, file := nodes[side], filepath.Join(t.TempDir(), "live.mkv")
					harness.Request(t, http.StatusOK, "PATCH", n.URL+"/v1/rooms/"+room, `{"hls":true}`)
					harness.AwaitRoom(t, n, room)
					recordingtest.FFmpeg(t, "-v", "error", "-i", n.URL+"/hls/"+room+"/index.m3u8", "-t", "6", "-c", "copy", file)
					offsets := recordingtest.Offsets(t, file)
					if len(offsets) < 3 {
						t.Fatalf("got the offsets %v, want at least 3", offsets)
					}
					medians[side] = append(medians[side], harness.Percentile(offsets, 50).Abs())
				}
				stop()
			}
			realtime.Compare(t, "offset of the sound", medians[0], medians[1], margin)
		})
	}
}
