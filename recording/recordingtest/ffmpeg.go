package recordingtest

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// Program returns the path of the ffmpeg that scripts/deps installs.
func Program(t testing.TB) string {
	t.Helper()
	for _, dir := range []string{os.Getenv("SLUICE_TOOLS"), ".tools", "../.tools", "../../.tools"} {
		if path, err := exec.LookPath(filepath.Join(dir, "clients", "ffmpeg")); err == nil {
			return path
		}
	}
	t.Fatal("ffmpeg not found: run scripts/deps")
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

var marks = regexp.MustCompile(`lavfi\.(black_start|silence_end)=([\d.]+)`)

// Offsets decodes a recording of Video and Audio, and returns the delay from each flash
// to its beep, in ascending order. Opus adds 6.5 ms, which RTP does not signal. Flashes
// without a beep are skipped. args are input options.
func Offsets(t testing.TB, file string, args ...string) (offsets []time.Duration) {
	t.Helper()
	out := FFmpeg(t, append(args, "-v", "error", "-i", file, "-fps_mode", "passthrough", "-enc_time_base", "demux",
		"-vf", "negate,blackdetect=d=0:pix_th=0.2:pic_th=0.8,metadata=print:file=-:direct=1",
		"-af", "silencedetect=n=0.2:d=0.2,ametadata=print:file=-:direct=1", "-f", "null", "-")...)
	times := make(map[string][]time.Duration)
	for _, m := range marks.FindAllStringSubmatch(out, -1) {
		at, err := time.ParseDuration(m[2] + "s")
		if err != nil {
			t.Fatal(err)
		}
		times[m[1]] = append(times[m[1]], at)
	}
	beeps := times["silence_end"]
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
