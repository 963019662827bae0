//go:build e2e && long && linux

package encoders_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2EFramesPassUnchanged sends AAC, and H264 with B-frames, through a node without ffmpeg.
func TestE2EFramesPassUnchanged(t *testing.T) {
	t.Parallel()
	const seconds = 12
	for _, tt := range []struct {
		protocol       string
		rate, channels int
	}{{"rtmp", 44100, 2}, {"rtmp", 48000, 1}, {"srt", 44100, 1}, {"srt", 48000, 2}} {
		t.Run(fmt.Sprintf("%s/%d/%d", tt.protocol, tt.rate, tt.channels), func(t *testing.T) {
			t.Parallel()
			clip := encodeShow(t, 4*seconds, fmt.Sprintf("-bf 3 -b_strategy 0 -ar %d -ac %d", tt.rate, tt.channels))
			n := fixture.Start(t, fixture.WithRecording, fixture.WithDialLoopback, func(c *gateway.Config) { c.FFmpeg, c.SRT = "off", ":0" })
			var room struct{ URLs map[string]string }
			harness.CallAPI(t, "POST", n.LocalURL()+"/v1/rooms", map[string]any{"name": "demo", "hls": true, "record": "auto"}, 201, &room)
			machine := realtime.Watch(t)
			rtmp, srt := storeDestination(t, n.LocalURL(), "rtmp", seconds), storeDestination(t, n.LocalURL(), "srt", seconds)
			sendClip(t, clip, room.URLs[tt.protocol])
			fixture.WaitLive(t, n.LocalURL(), "demo")
			hls := filepath.Join(t.TempDir(), "hls.mkv")
			recordingtest.FFmpeg(t, "-v", "fatal", "-i", n.LocalURL()+fixture.HLSIndex, "-t", fmt.Sprint(seconds), "-c", "copy", hls)
			files := []string{hls, rtmp(), srt(), harness.DecodeRecording(t, harness.StopRecording(t, n.LocalURL(), "demo"))}
			for track, perSecond := range map[string]int{"v": 30, "a": tt.rate / 1024} {
				sent := frameHashes(t, clip, track)
				for _, file := range files {
					got := frameHashes(t, file, track)
					run := unchangedRun(got, sent)
					t.Logf("%s, track %s: %d of %d frames are a run of those sent", filepath.Base(file), track, run, len(got))
					// Silence may precede the audio, and the pacer may drop a frame when the second
					// sender report corrects the clock.
					if run < (seconds-2)*perSecond || track == "v" && run != len(got) {
						machine.Errorf("%s, track %s: want at least %d s, and every picture", filepath.Base(file), track, seconds-2)
					}
				}
			}
		})
	}
}

// frameHashes returns a hash of each frame of the track "a" or "v". Of a picture, only the slices count.
func frameHashes(t *testing.T, file, track string) (hashes []string) {
	t.Helper()
	list := recordingtest.FFmpeg(t, "-v", "error", "-i", file, "-map", "0:"+track, "-c", "copy", "-bsf:v", "filter_units=remove_types=6-12", "-f", "framemd5", "-")
	for line := range strings.Lines(list) {
		if !strings.HasPrefix(line, "#") {
			hashes = append(hashes, strings.TrimSpace(strings.Split(line, ",")[5]))
		}
	}
	return hashes
}

// unchangedRun returns the length of the longest sequence that is in both lists.
func unchangedRun(got, sent []string) (longest int) {
	for i := range got {
		for j := range sent {
			n := 0
			for i+n < len(got) && j+n < len(sent) && got[i+n] == sent[j+n] {
				n++
			}
			longest = max(longest, n)
		}
	}
	return longest
}
