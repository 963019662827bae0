//go:build e2e && long && linux

package past_test

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

const showSeconds = 8

// encodeShow returns a file of H264 with B-frames and AAC, whose picture grows halfway through. It
// has a flash and a beep in the middle of each second, and fills more than a chunk of 1 MiB.
func encodeShow(t *testing.T) (file string) {
	t.Helper()
	dir, list := t.TempDir(), ""
	for _, size := range []string{"256x144", "320x180"} {
		half := filepath.Join(dir, size+".mp4")
		const flash = "drawbox=c=white:t=fill:enable='between(mod(n,30),15,17)'"
		harness.FFmpeg(t, "-f", "lavfi", "-i", "testsrc2=r=30:s="+size+","+flash+",noise=alls=20:allf=t",
			"-t", fmt.Sprint(showSeconds/2), "-c:v", "libx264", "-preset", "ultrafast", "-bf", "2", "-g", "30", "-b:v", "2500k", half)
		list += "file " + half + "\n"
	}
	file = filepath.Join(dir, "show.flv")
	harness.FFmpeg(t, "-f", "concat", "-safe", "0", "-i", harness.WriteFileIn(t, dir, "halves.txt", []byte(list)),
		"-f", "lavfi", "-i", fmt.Sprintf("aevalsrc='0.8*sin(2*PI*1000*t)*between(mod(t,1),0.5,0.6)':s=48000:d=%d", showSeconds),
		"-c:v", "copy", "-ac", "2", "-c:a", "aac", "-aac_coder", "fast", file)
	return file
}

var videoChecksum = regexp.MustCompile(`(?m)^0,.*, (\w+)$`)

// decodePictures plays the video and audio of a file or URL to its end, and returns a checksum of
// each picture. Any error fails the test.
func decodePictures(t *testing.T, ffmpeg, input string) (checksums []string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), ffmpeg, "-nostdin", "-v", "error", "-i", input,
		"-map", "0:v:0", "-map", "0:a:0", "-vf", "scale=64:36", "-fps_mode", "passthrough", "-enc_time_base:v", "1:90000", "-f", "framemd5", "-")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil || stderr.Len() > 0 {
		t.Errorf("%s plays %s: %v\n%.2000s", ffmpeg, input, err, &stderr)
	}
	for _, m := range videoChecksum.FindAllSubmatch(out, -1) {
		checksums = append(checksums, string(m[1]))
	}
	return checksums
}

// wantPictures requires that got has all of want in order. Filler may come between.
func wantPictures(t *testing.T, what string, got, want []string) {
	t.Helper()
	found := 0
	for _, picture := range got {
		if found < len(want) && picture == want[found] {
			found++
		}
	}
	if found < len(want) {
		t.Errorf("%s: got %d pictures, which have only the first %d of the encoder's %d in order", what, len(got), found, len(want))
	}
}

// TestE2EEncoderPast sends the show twice by RTMP, and plays its past with ffmpeg.
func TestE2EEncoderPast(t *testing.T) {
	ffmpegs, show := gatewaytest.FFmpegs(t), encodeShow(t)
	r := startRoom(t, withDVR, "--ffmpeg", ffmpegs[0], "--rtmp", "127.0.0.1:0", "--dvr-size", "16MiB")
	for range 2 {
		harness.FFmpeg(t, "-re", "-i", show, "-c", "copy", "-f", "flv", r.URLs["rtmp"])
	}
	r.awaitStored(time.Time{}, (2*showSeconds-2)*time.Second) // ffmpeg sends each beginning in a burst
	harness.Request(t, http.StatusNoContent, "POST", r.URL+"/v1/rooms/demo/end", "")
	gatewaytest.Eventually(t, "the span has ended", func() bool { return !r.spans()[0].Open })
	spans := r.spans()
	if len(spans) != 1 {
		t.Fatalf("got %+v, want one span across the reconnect", spans)
	}
	// The name of a piece begins with that of its chunk.
	audio := strings.Replace(fixture.HLSRenditions("demo", r.get(fixture.DVRIndex))[0], "/hls/", "/dvr/", 1)
	if playlist := r.get(audio); strings.Count(playlist, "-0-audio.m4s") < 2 {
		t.Fatalf("got %s, want several chunks", playlist)
	}

	clip := r.clip(spans[0].Query())
	for _, ffmpeg := range ffmpegs {
		want := slices.Repeat(decodePictures(t, ffmpeg, show), 2)
		wantPictures(t, ffmpeg+" with the playlist", decodePictures(t, ffmpeg, r.URLs["dvr"]), want)
		wantPictures(t, ffmpeg+" with the clip", decodePictures(t, ffmpeg, clip), want)
	}
	input := recordingtest.Offsets(t, show)
	wantLipSync(t, clip, input[len(input)/2], 2*showSeconds)
}
