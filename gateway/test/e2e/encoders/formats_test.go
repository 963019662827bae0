//go:build e2e && long && linux

package encoders_test

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2ELipSync measures in a recording how far the beeps are from the flashes.
func TestE2ELipSync(t *testing.T) {
	t.Parallel()
	const x264 = "-c:v libx264 -preset veryfast "
	for _, tt := range []struct {
		ffmpeg            int
		protocol, options string
	}{
		{0, "rtmp", x264 + "-c:a aac -ar 44100"},
		{0, "rtmp", x264 + "-tune zerolatency -c:a libmp3lame -ar 44100 -output_ts_offset 16774"},
		{0, "srt", x264 + "-c:a aac -ac 6"},
		{0, "srt", x264 + "-c:a mp2 -output_ts_offset 95439"},
		{1, "rtmp", x264 + "-c:a aac -ac 2"},
		{1, "rtmp", "-c:v libx265 -preset ultrafast -tune zerolatency -c:a libopus"},
		{1, "srt", "-c:v libx265 -preset ultrafast -c:a libopus"},
	} {
		t.Run(fmt.Sprint(tt), func(t *testing.T) {
			t.Parallel()
			ffmpeg := gatewaytest.FFmpegs(t)[tt.ffmpeg]
			n := startNode(t, ffmpeg)
			api := fixture.RecordingClient{T: t, Node: n}
			api.Do(200, "PATCH", "/v1/rooms/demo", `{"record":"auto"}`)
			publishClip(t, n, ffmpeg, tt.protocol, "-t 7 -g 30 "+tt.options)
			path := "/v1/recordings/" + api.Await("media", fixture.HasMedia)[0].ID
			fixture.RequestOK(t, n.Node, "POST", path+"/stop", "")
			api.Await("the end", fixture.AllEnded)
			file := filepath.Join(t.TempDir(), "recording")
			fixture.WriteFile(t, file, api.Do(200, "GET", path+"/file", "").Body)
			offsets := recordingtest.Offsets(t, file)
			t.Log(offsets)
			if len(offsets) < 5 || max(-offsets[0], offsets[len(offsets)-1]) > 45*time.Millisecond {
				t.Errorf("got beeps %v after their flashes, want at least 5, all within 45 ms", offsets)
			}
		})
	}
}

// publishClip encodes the show first and then sends it, so that a slow encoder cannot fall behind
// real time. The options may end in -output_ts_offset, which applies to the sending.
func publishClip(t *testing.T, n fixture.Node, ffmpeg, protocol, options string) {
	t.Helper()
	var room struct{ URLs map[string]string }
	n.Get(t, "/v1/rooms/demo", &room)
	format, clip := map[string]string{"rtmp": "flv", "srt": "mpegts"}[protocol], filepath.Join(t.TempDir(), "clip")
	encoding, offset, _ := strings.Cut(options, "-output_ts_offset ")
	for _, args := range [][]string{
		append(strings.Fields(strings.ReplaceAll(show, "-re ", "")+encoding), "-f", format, clip),
		{"-re", "-i", clip, "-c", "copy", "-output_ts_offset", cmp.Or(offset, "0"), "-f", format, room.URLs[protocol]},
	} {
		if out, err := exec.CommandContext(t.Context(), ffmpeg, append(strings.Fields("-nostdin -v warning"), args...)...).CombinedOutput(); err != nil {
			t.Fatalf("ffmpeg %q: %v\n%s", args, err, out)
		}
	}
}

func TestE2EEnhancedRTMP(t *testing.T) {
	b, ffmpeg := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), gatewaytest.FFmpegs(t)[1]
	for codec, options := range map[string]string{"VP9": "libvpx-vp9 -deadline realtime", "AV1": "libaom-av1 -usage realtime"} {
		t.Run(codec, func(t *testing.T) {
			n := startNode(t, "off")
			publish(t, n, ffmpeg, "rtmp", "-c:a libopus -g 30 -c:v "+options+" -cpu-used 8 -lag-in-frames 0")
			wantPlayback(t, b, n, codec)
		})
	}
}

func TestE2EUnusableVideo(t *testing.T) {
	for _, protocol := range []string{"rtmp", "srt"} { // the defaults are Sorenson H263 and MPEG-2
		n := startNode(t, "off")
		encoder := publish(t, n, gatewaytest.FFmpegs(t)[0], protocol, "-an")
		gatewaytest.Eventually(t, "ffmpeg has been disconnected", func() bool { return !encoder.Running() })
		if ended := n.Sessions().ListEnded(); len(ended) != 1 || ended[0].Cause != "video-codec" {
			t.Errorf("%s: got %+v, want one session with the cause video-codec", protocol, ended)
		}
		var health struct{ Remedy string }
		n.Get(t, "/v1/rooms/demo/health", &health)
		if !strings.Contains(health.Remedy, "libx264") {
			t.Errorf("%s: got the remedy %q, want the one for video-codec", protocol, health.Remedy)
		}
	}
}

func TestE2EDroppedTrackIsListed(t *testing.T) {
	t.Parallel()
	ffmpeg := gatewaytest.FFmpegs(t)[1] // the older one has no multitrack FLV
	for _, c := range []struct{ protocol, tracks, kind string }{
		{"srt", "-map 1 -c:a aac", "audio"},
		{"srt", "-map 1 -c:a libopus", "audio"},
		{"srt", "-map 0 -c:a aac", "video"},
		{"rtmp", "-map 1 -c:a aac", "audio"},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			n := startNode(t, "off")
			api := fixture.RecordingClient{T: t, Node: n}
			api.Do(200, "PATCH", "/v1/rooms/demo", `{"record":"auto"}`)
			publish(t, n, ffmpeg, c.protocol, "-map 0 -map 1 "+c.tracks+" -c:v libx264 -preset ultrafast -g 30")
			api.Await("media", func(list []fixture.RecordingJSON) bool { return len(list) > 0 && list[0].Bytes > 100_000 })
			api.Do(200, "PATCH", "/v1/rooms/demo", `{"record":"off"}`)
			got := api.Await("the end", fixture.AllEnded)[0]
			var kinds []string
			for _, gap := range got.Parts[0].Missing {
				if gap.Reason == "dropped-track" {
					kinds = append(kinds, gap.Kind)
				}
			}
			if got.Complete || len(kinds) != 1 || kinds[0] != c.kind {
				t.Errorf("got complete = %t and the gaps %+v, want a dropped track of %s", got.Complete, got.Parts[0].Missing, c.kind)
			}
		})
	}
}
