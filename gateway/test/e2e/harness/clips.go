//go:build e2e && linux

package harness

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pion/webrtc/v4/pkg/media/oggreader"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/base/ffmpegcmd"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// Chromium plays a simulcast of 150, 500 and 2,500 kbit/s over the link emulator.
// Package adapt checks the same limits on a virtual clock.

// The layers, identified by width.
const (
	LowLayer    = 160
	MiddleLayer = 320
	HighLayer   = 640
)

// SteadyVideo returns two seconds of H.264 at a constant rate, with keyframes as large
// as a live encoder's.
func SteadyVideo(t *testing.T, width, kbps int) []byte {
	t.Helper()
	file, rate := filepath.Join(t.TempDir(), "v.h264"), fmt.Sprint(kbps, "k")
	FFmpeg(t, "-f", "lavfi", "-i", fmt.Sprintf("testsrc2=s=%dx%d:r=30,noise=alls=10:allf=t", width, width*9/16), "-t", "2", "-pix_fmt", "yuv420p",
		"-c:v", "libx264", "-profile:v", "baseline", "-preset", "ultrafast", "-threads", "1", "-g", "60", "-sc_threshold", "0",
		"-b:v", rate, "-maxrate", rate, "-bufsize", fmt.Sprint(kbps/6, "k"), file)
	video, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return video
}

// FFmpeg runs ffmpeg to its end.
func FFmpeg(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.Command(gatewaytest.Tool(t, "ffmpeg"), append([]string{"-hide_banner", "-nostdin", "-loglevel", "error"}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("ffmpeg: %v\n%s", err, out)
	}
}

// EncodeVideo returns eight seconds of H.264 at 30 frames a second, encoded by ffmpeg.
func EncodeVideo(t *testing.T, size, rate string, gop int) []byte {
	t.Helper()
	h264 := filepath.Join(t.TempDir(), "v.h264")
	FFmpeg(t, "-f", "lavfi", "-i", "testsrc2=size="+size+":rate=30",
		"-c:v", "libx264", "-profile:v", "baseline", "-preset", "ultrafast", "-pix_fmt", "yuv420p", "-bf", "0",
		"-g", strconv.Itoa(gop), "-sc_threshold", "0", "-b:v", rate, "-x264-params", "aud=0:repeat-headers=1", "-t", "8", "-f", "h264", h264)
	video, err := os.ReadFile(h264)
	if err != nil {
		t.Fatal(err)
	}
	return video
}

// EncodeMedia returns eight seconds of H.264 in Annex B format and of Opus in 20 ms
// frames.
func EncodeMedia(t *testing.T) (video []byte, audio [][]byte) {
	t.Helper()
	ogg := filepath.Join(t.TempDir(), "a.ogg")
	FFmpeg(t, "-f", "lavfi", "-i", "sine=frequency=440:sample_rate=48000",
		"-c:a", "libopus", "-ac", "2", "-b:a", "64k", "-frame_duration", "20", "-page_duration", "20000", "-t", "8", "-f", "ogg", ogg)
	video = EncodeVideo(t, "640x360", "800k", 120)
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

// LadderFile is LadderFileAt at 30 fps.
func LadderFile(t *testing.T, size string, kbps int) string {
	t.Helper()
	return LadderFileAt(t, size, kbps, 30)
}

// LadderFileAt encodes 120 frames of H264 with a keyframe every 2 s, a barcode and Opus.
func LadderFileAt(t *testing.T, size string, kbps, fps int) string {
	t.Helper()
	file, rate := filepath.Join(t.TempDir(), "clip.mkv"), fmt.Sprint(kbps, "k")
	FFmpeg(t, "-f", "lavfi", "-i", fmt.Sprintf("testsrc2=r=%d:s=%s,noise=alls=6:allf=t", fps, size), "-f", "lavfi", "-i", "sine=r=48000",
		"-t", strconv.Itoa(120/fps), "-vf", gatewaytest.BarcodeFilter(0),
		"-c:v", "libx264", "-preset", "superfast", "-profile:v", "baseline", "-pix_fmt", "yuv420p", "-g", strconv.Itoa(2*fps), "-sc_threshold", "0",
		"-b:v", rate, "-maxrate", rate, "-bufsize", fmt.Sprint(kbps/2, "k"), "-c:a", "libopus", "-ac", "2", "-b:a", "64k", file)
	return file
}

// LadderPublishArgs makes ffmpeg publish a file in a loop without encoding it.
func LadderPublishArgs(file, url string) []string {
	return []string{"-nostdin", "-v", "warning", "-re", "-stream_loop", "-1", "-i", file, "-c", "copy", "-ts_buffer_size", ffmpegcmd.SendBuffer, "-f", "whip", url}
}

// LadderPublish publishes a file with ffmpeg, and waits until the room's transcoder is idle.
func LadderPublish(t *testing.T, file string, room fixture.LadderRoom) {
	t.Helper()
	gatewaytest.StartProcess(t, "publisher", exec.Command(gatewaytest.Tool(t, "ffmpeg"), LadderPublishArgs(file, room.WHIP())...), nil)
	room.Await("idle", "")
}

// LadderAwaitWidth waits until the page decodes video of a width.
func LadderAwaitWidth(t *testing.T, page *gatewaytest.Page, width int) {
	t.Helper()
	r := page.Wait(fmt.Sprint("video of width ", width), UIHangGuard, func(r gatewaytest.Report) bool { return r.In("video").FrameWidth == width })
	t.Logf("width %d after %v", width, Milliseconds(r.Now-r.Started))
}

// LadderSender loops H264 at 30 fps and ignores keyframe requests. options follow the
// encoder's defaults, which are those of a live encoder.
func LadderSender(t *testing.T, size, rate, seconds, options string) (*recordingtest.Sender, func(n int) []byte) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "video.h264")
	FFmpeg(t, strings.Fields("-f lavfi -i testsrc2=r=30:s="+size+",noise=alls=10:allf=t -t "+seconds+" -pix_fmt yuv420p -c:v libx264 -threads 1 -preset ultrafast "+
		"-g 9999 -sc_threshold 0 -b:v "+rate+" -maxrate "+rate+" -bufsize "+rate+" "+options+" "+file)...)
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	frame, n := gatewaytest.LoopH264(data), 0
	return &recordingtest.Sender{Clip: recordingtest.FakeVideo("H264", recordingtest.Small), Edit: func(_ time.Duration, f *recordingtest.Frame) {
		f.Data = frame(n)
		n++
	}}, frame
}
