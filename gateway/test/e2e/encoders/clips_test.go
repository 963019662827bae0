//go:build e2e && long && linux

package encoders_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// encodeShow returns a file of the show in H264 and AAC. Faint noise makes each audio frame unique,
// and of an ordinary size. options override the defaults.
func encodeShow(t *testing.T, seconds int, options string) (clip string) {
	t.Helper()
	clip = filepath.Join(t.TempDir(), "show.mkv")
	args := strings.Fields(strings.ReplaceAll(show, "-re ", "") + "-v error -c:v libx264 -preset ultrafast -g 30 " +
		"-af aeval=val(0)+0.02*random(0) -ac 2 -c:a aac -aac_coder fast -b:a 128k " + options)
	recordingtest.FFmpeg(t, append(args, "-t", fmt.Sprint(seconds), clip)...)
	return clip
}

// sendClip sends a file in real time, from one process, to RTMP and SRT URLs.
func sendClip(t *testing.T, clip string, urls ...string) (stop func()) {
	t.Helper()
	args := []string{"-nostdin", "-v", "error", "-re", "-i", clip}
	for _, to := range urls {
		protocol, _, _ := strings.Cut(to, ":")
		args = append(args, "-c", "copy", "-f", map[string]string{"rtmp": "flv", "srt": "mpegts"}[protocol], to)
	}
	encoder := gatewaytest.StartProcess(t, "encoder", exec.Command(gatewaytest.FFmpegs(t)[0], args...), nil)
	return func() { _ = encoder.Stop(syscall.SIGTERM, testwait.HangGuard) } // ffmpeg reports the signal as a failure
}

// storeDestination adds an RTMP or SRT destination to the room "demo", with ffmpeg as its server.
// await returns the file in which that has stored a number of seconds.
func storeDestination(t *testing.T, base, protocol string, seconds int) (await func() string) {
	t.Helper()
	to, file := protocol+"://"+testenv.FreeAddress(t), filepath.Join(t.TempDir(), protocol+".mkv")
	listen := "-mode listener"
	if protocol == "rtmp" {
		to, listen = to+"/live/key", "-listen 1"
	}
	args := strings.Fields(fmt.Sprintf("-nostdin -v error %s -i %s -t %d -c copy", listen, to, seconds))
	server := gatewaytest.StartProcess(t, "destination", exec.Command(gatewaytest.FFmpegs(t)[0], append(args, file)...), nil)
	harness.Request(t, 201, "PUT", base+"/v1/rooms/demo/destinations/"+protocol, `{"url":"`+to+`"}`)
	return func() string {
		t.Helper()
		testwait.Eventually(t, "the "+protocol+" destination has stored its file", func() bool { return !server.Running() })
		return file
	}
}
