//go:build e2e && linux

package gateway_test

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4/pkg/media/oggreader"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func ffmpeg(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.Command(gatewaytest.Tool(t, "ffmpeg"), append([]string{"-hide_banner", "-nostdin", "-loglevel", "error"}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("ffmpeg: %v\n%s", err, out)
	}
}

// encodeVideo returns eight seconds of H.264 at 30 frames a second, encoded by ffmpeg.
func encodeVideo(t *testing.T, size, rate string, gop int) []byte {
	t.Helper()
	h264 := filepath.Join(t.TempDir(), "v.h264")
	ffmpeg(t, "-f", "lavfi", "-i", "testsrc2=size="+size+":rate=30",
		"-c:v", "libx264", "-profile:v", "baseline", "-preset", "ultrafast", "-pix_fmt", "yuv420p", "-bf", "0",
		"-g", strconv.Itoa(gop), "-sc_threshold", "0", "-b:v", rate, "-x264-params", "aud=0:repeat-headers=1", "-t", "8", "-f", "h264", h264)
	video, err := os.ReadFile(h264)
	if err != nil {
		t.Fatal(err)
	}
	return video
}

// encodeMedia returns eight seconds of H.264 in Annex B format and of Opus in 20 ms
// frames.
func encodeMedia(t *testing.T) (video []byte, audio [][]byte) {
	t.Helper()
	ogg := filepath.Join(t.TempDir(), "a.ogg")
	ffmpeg(t, "-f", "lavfi", "-i", "sine=frequency=440:sample_rate=48000",
		"-c:a", "libopus", "-ac", "2", "-b:a", "64k", "-frame_duration", "20", "-page_duration", "20000", "-t", "8", "-f", "ogg", ogg)
	video = encodeVideo(t, "640x360", "800k", 120)
	file, err := os.Open(ogg)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	pages, _, err := oggreader.NewWith(file)
	if err != nil {
		t.Fatal(err)
	}
	for {
		page, _, err := pages.ParseNextPage()
		if errors.Is(err, io.EOF) {
			return video, audio
		}
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(string(page), "OpusTags") {
			audio = append(audio, page)
		}
	}
}
