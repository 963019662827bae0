//go:build e2e && long && linux

package encoders_test

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestE2EConverterFails(t *testing.T) {
	for name, tt := range map[string]struct {
		protocol, format string
		signal           syscall.Signal
		limit            time.Duration // to notice the fault, back off, start ffmpeg and reach a beep
	}{
		"killed":  {"srt", "mpegts", syscall.SIGKILL, 4 * time.Second},
		"stopped": {"rtmp", "flv", syscall.SIGSTOP, 9 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			b, ffmpeg := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}), gatewaytest.FFmpegs(t)[0]
			n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--" + tt.protocol, ":0", "--ffmpeg", ffmpeg, "--turn", "off", "--record-min-free", "0"}})
			var room struct{ URLs map[string]string }
			harness.CallAPI(t, "POST", n.URL+"/v1/rooms", map[string]any{"name": "demo", "wait": true}, 201, &room)
			args := strings.Fields("-nostdin -v warning " + show + "-c:v libx264 -preset ultrafast -g 30 -c:a aac")
			gatewaytest.StartProcess(t, "ffmpeg", exec.Command(ffmpeg, append(args, "-f", tt.format, room.URLs[tt.protocol])...), nil)
			page := b.Open(n.URL+"/play/demo", gatewaytest.PageOptions{Light: true})
			awaitBeep := func() gatewaytest.Report {
				before := page.Report()
				return page.Wait("beep", harness.JoinLimit, func(r gatewaytest.Report) bool { return harness.WindowBetween(before, r).Energy > 0.01 })
			}
			before, old, failed := awaitBeep(), n.Transcoders(), time.Now()
			if len(old) != 1 {
				t.Fatalf("got the converters %v, want one", old)
			}
			if err := syscall.Kill(old[0].PID, tt.signal); err != nil {
				t.Fatal(err)
			}
			gatewaytest.Eventually(t, "the converter has been replaced", func() bool {
				now := n.Transcoders()
				return len(now) == 1 && now[0].PID != old[0].PID
			})
			video, silence := harness.WindowBetween(before, awaitBeep()), time.Since(failed)
			if silence > tt.limit || video.Rate() < 25 {
				t.Errorf("got a beep after %v and the video %+v, want at most %v and at least 25 frames/s", silence, video, tt.limit)
			}
			// A recording follows the sender reports at once, whereas Chromium takes many seconds.
			// It starts at the last keyframe, and the outage may have cut the start of this beep.
			harness.Pause(t, time.Second)
			harness.Request(t, 201, "POST", n.URL+"/v1/rooms/demo/recordings", "{}")
			harness.Pause(t, 8*time.Second)
			offsets := recordingtest.Offsets(t, harness.DecodeRecording(t, harness.StopRecording(t, n.URL, "demo")))
			t.Logf("a beep after %v, %.1f frames/s meanwhile, then the offsets %v", silence, video.Rate(), offsets)
			if len(offsets) < 5 || max(-offsets[0], offsets[len(offsets)-1]) > 45*time.Millisecond {
				t.Errorf("got beeps %v after their flashes, want at least 5, all within 45 ms", offsets)
			}
		})
	}
}
