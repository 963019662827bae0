package recordingtest

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// Program returns the path of the ffmpeg that scripts/deps installs. Without it, the test
// is skipped, or fails when SLUICE_REQUIRE_ALL is set.
func Program(t testing.TB) string {
	t.Helper()
	path, err := exec.LookPath(filepath.Join(testenv.ToolDir(t), "clients", "ffmpeg"))
	if err == nil {
		return path
	}
	testenv.Missing(t, "ffmpeg: run scripts/deps")
	return ""
}

// FFmpeg runs ffmpeg and returns its standard output. Any output on standard error
// fails the test.
func FFmpeg(t testing.TB, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), Program(t), append([]string{"-nostdin"}, args...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil || stderr.Len() > 0 {
		t.Fatalf("ffmpeg %s: %v\n%.2000s", strings.Join(args, " "), err, &stderr)
	}
	return string(out)
}

// rows splits the output of the framecrc muxer into fields, with one row per frame.
func rows(list string) (all [][]string) {
	for line := range strings.Lines(list) {
		if !strings.HasPrefix(line, "#") {
			all = append(all, strings.Split(strings.ReplaceAll(line, " ", ""), ","))
		}
	}
	return all
}

// Decode decodes a file with ffmpeg and returns the number of frames in each track. Any
// warning fails the test. args are input options.
func Decode(t testing.TB, file string, args ...string) (frames []int) {
	t.Helper()
	list := FFmpeg(t, append(args, "-v", "warning", "-xerror", "-guess_layout_max", "0", "-i", file,
		"-map", "0", "-fps_mode", "passthrough", "-enc_time_base", "demux", "-f", "framecrc", "-")...)
	for _, row := range rows(list) {
		track := int(row[0][0] - '0')
		frames = append(frames, make([]int, max(0, track+1-len(frames)))...)
		frames[track]++
	}
	return frames
}

var marks = regexp.MustCompile(`lavfi\.(black_start|silence_start|silence_end)=([\d.]+)`)

// Offsets decodes a recording of Video and Audio, and returns the delay from each flash
// to its beep, in ascending order. Opus adds 6.5 ms, which RTP does not signal. Flashes
// without a whole beep are skipped. args are input options.
func Offsets(t testing.TB, file string, args ...string) (offsets []time.Duration) {
	t.Helper()
	return offsetsAfter(t, "null", file, args...)
}

// OffsetsAt is like Offsets for the flashes around one point of the picture.
func OffsetsAt(t testing.TB, file string, at image.Point) []time.Duration {
	t.Helper()
	return offsetsAfter(t, fmt.Sprintf("crop=16:16:%d:%d", at.X-8, at.Y-8), file)
}

// Still returns the frame of a file that is on display at a time.
func Still(t testing.TB, file string, at time.Duration) image.Image {
	t.Helper()
	data := FFmpeg(t, "-v", "error", "-ss", fmt.Sprintf("%dms", at.Milliseconds()), "-i", file, "-frames:v", "1", "-c:v", "png", "-f", "image2pipe", "-")
	still, err := png.Decode(strings.NewReader(data))
	if err != nil {
		t.Fatalf("the frame of %s at %v: %v", file, at, err)
	}
	return still
}

// ColorAt names the colour of a pixel: "red", "lime", "blue", "yellow", "magenta", "cyan",
// "white", or "dark" for anything dim.
func ColorAt(picture image.Image, x, y int) string {
	r, g, b, _ := picture.At(x, y).RGBA()
	return [...]string{"dark", "blue", "lime", "cyan", "red", "magenta", "yellow", "white"}[r>>15<<2|g>>15<<1|b>>15]
}

// withoutCutBeep drops the first beep if it is shorter than the second, because the audio begins inside it.
func withoutCutBeep(beeps, silences []time.Duration) []time.Duration {
	const tolerance = 10 * time.Millisecond
	if len(beeps) < 2 {
		return beeps
	}
	end, _ := slices.BinarySearch(silences, beeps[0])
	if end+1 < len(silences) && silences[end]-beeps[0] < silences[end+1]-beeps[1]-tolerance {
		return beeps[1:]
	}
	return beeps
}

func offsetsAfter(t testing.TB, filter, file string, args ...string) (offsets []time.Duration) {
	t.Helper()
	out := FFmpeg(t, append(args, "-v", "error", "-i", file, "-fps_mode", "passthrough", "-enc_time_base", "demux",
		"-vf", filter+",negate,blackdetect=d=0:pix_th=0.2:pic_th=0.8,metadata=print:file=-:direct=1",
		"-af", "silencedetect=n=0.2:d=0.2,ametadata=print:file=-:direct=1", "-f", "null", "-")...)
	times := make(map[string][]time.Duration)
	for _, m := range marks.FindAllStringSubmatch(out, -1) {
		at, err := time.ParseDuration(m[2] + "s")
		if err != nil {
			t.Fatal(err)
		}
		times[m[1]] = append(times[m[1]], at)
	}
	beeps := withoutCutBeep(times["silence_end"], times["silence_start"])
	for _, flash := range times["black_start"] {
		if i, _ := slices.BinarySearch(beeps, flash-time.Second/2); i < len(beeps) && beeps[i] < flash+time.Second/2 {
			offsets = append(offsets, beeps[i]-flash)
		}
	}
	if len(offsets) == 0 {
		t.Fatalf("no flash has a beep: %v", times)
	}
	slices.Sort(offsets)
	return offsets
}
