//go:build e2e && long && linux

package rewind_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2EKeepsTheOriginal publishes real codecs by RTMP, while nobody watches.
func TestE2EKeepsTheOriginal(t *testing.T) {
	const seconds = 12
	t.Setenv("SVT_LOG", "1") // only errors
	for _, c := range []struct {
		name, options string
		browserPlays  bool
	}{
		{"defaults", "-c:v libx264 -c:a aac", true},
		{"many B-frames", "-c:v libx264 -bf 8 -b_strategy 0 -g 45 -c:a aac -ar 48000 -ac 2", true},
		{"AV1", "-c:v libsvtav1 -preset 12 -g 50 -c:a aac", true},
		{"H265", "-c:v libx265 -preset ultrafast -x265-params log-level=error -g 50 -c:a aac", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, sent := startShow(t, `"public":true`), filepath.Join(t.TempDir(), "sent.flv")
			inputs := fmt.Sprintf("-v error -f lavfi -i testsrc2=size=416x234:rate=%d -f lavfi -i sine=frequency=440 -t %d -vf %s ", fps, seconds, gatewaytest.BarcodeFilter(0))
			recordingtest.FFmpeg(t, append(strings.Fields(inputs+c.options), sent)...)
			s.sendWithoutConversion(sent)
			s.awaitSpans(1, "the last segment", func(last span) bool { return last.To.Sub(last.From) > (seconds-1)*time.Second })
			s.end(1, func() {})

			clip := harness.WriteFileIn(t, t.TempDir(), "clip.mp4", []byte(s.Call("GET", "/dvr/show/clip.mp4?from=5m&to=now", "")))
			// Keyframes gain or lose parameter sets, so the pictures are compared after decoding.
			for _, track := range []string{"-an -fps_mode passthrough", "-vn -c copy"} {
				got, want := frameHashes(t, clip, track), frameHashes(t, sent, track)
				first := slices.Index(got, want[0]) // after any black or silence
				if first < 0 || len(got)-first < len(want) || !slices.Equal(got[first:][:len(want)], want) {
					t.Errorf("%s: got %d frames with the encoder's first at %d, want all its %d unchanged", track, len(got), first, len(want))
				}
			}
			if c.browserPlays {
				stored := s.awaitStored(1, time.Second)
				p := s.watch("/play/show?from=" + rfc3339(stored.From) + "&to=" + rfc3339(stored.To))
				awaitMotion(p)
				p.Until(fmt.Sprintf(`%s >= %d`, lastFrame, (seconds-1)*fps))
				checkFrame(t, "the start in hls.js", p.Frames()[0].Number, 0)
				harness.CheckNoPageErrors(t, p.Page)
			}
		})
	}
}

// sendWithoutConversion publishes a file in real time, and requires that the node runs no ffmpeg for it.
func (s show) sendWithoutConversion(file string) {
	s.t.Helper()
	var room struct{ URLs struct{ RTMP string } }
	s.get("/v1/rooms/show", &room)
	cmd := exec.Command(recordingtest.Program(s.t), "-nostdin", "-v", "warning", "-re", "-i", file, "-c", "copy", "-f", "flv", room.URLs.RTMP+"?token=publish-key")
	encoder := gatewaytest.StartProcess(s.t, "ffmpeg", cmd, nil)
	for deadline := time.After(testwait.HangGuard); encoder.Running(); {
		if children := s.Node.Transcoders(); len(children) > 0 {
			s.t.Fatalf("got the child processes %v, want none", children)
		}
		select {
		case <-time.After(250 * time.Millisecond):
		case <-deadline:
			s.t.Fatal("the encoder has not ended")
		}
	}
	if err := encoder.Err(); err != nil {
		s.t.Fatal(err)
	}
}

// frameHashes returns the MD5 of each frame that ffmpeg's options select.
func frameHashes(t *testing.T, file, options string) (hashes []string) {
	t.Helper()
	args := append([]string{"-v", "error", "-i", file}, strings.Fields(options+" -f framemd5 -")...)
	for line := range strings.Lines(recordingtest.FFmpeg(t, args...)) {
		if fields := strings.Split(line, ","); len(fields) > 5 {
			hashes = append(hashes, strings.TrimSpace(fields[5]))
		}
	}
	return hashes
}
