//go:build e2e && long && linux

// Package lipsync_test measures in Chromium how far converted audio is from its video.
package lipsync_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	maxOffset = 45 * time.Millisecond
	// window is the time over which offsets are reduced to their median, because a single one
	// also depends on the display's refresh and on the scheduler.
	window = 10 * time.Second
	// settleTime lets Chromium align the tracks, which it does in small steps once a second.
	settleTime = time.Minute
)

// studio has a node, a browser, and a file of H264 and AAC with a flash and a beep in each second.
type studio struct {
	node         *gatewaytest.Binary
	browser      *gatewaytest.Browser
	ffmpeg, file string
}

// startStudio encodes the whole length, because each repetition of a loop would shift the AAC.
func startStudio(t *testing.T, length time.Duration) studio {
	t.Helper()
	s := studio{ffmpeg: gatewaytest.FFmpegs(t)[0], file: filepath.Join(t.TempDir(), "show.flv")}
	harness.FFmpeg(t, "-f", "lavfi", "-i", "color=s=64x36:r=30:d=1,drawbox=c=white:t=fill:enable='between(n,15,20)',loop=-1:30,setpts=N/30/TB",
		"-f", "lavfi", "-i", "aevalsrc='0.8*sin(2*PI*1000*t)*between(t,0.5,0.6)':s=44100:d=2,aloop=-1:44100,asetpts=N/SR/TB",
		"-t", fmt.Sprint(length.Seconds()), "-r", "30", "-c:v", "libx264", "-preset", "ultrafast", "-threads", "1", "-g", "60", "-c:a", "aac", "-aac_coder", "fast", s.file)
	s.node = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--rtmp", "127.0.0.1:0", "--srt", "127.0.0.1:0", "--ffmpeg", s.ffmpeg, "--turn", "off"}})
	s.browser = gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	return s
}

// play publishes the file with the given input options, and watches it.
func (s studio) play(t *testing.T, name, protocol, options string) *gatewaytest.Page {
	t.Helper()
	var room struct{ URLs map[string]string }
	harness.CallAPI(t, "POST", s.node.URL+"/v1/rooms", map[string]any{"name": name, "wait": true}, 201, &room)
	// By default ffmpeg's MPEG-TS holds back such small audio frames for 350 ms. At 128 kbit/s it sends them after 100 ms or so.
	format := map[string]string{"rtmp": "flv", "srt": "mpegts -muxdelay 0.2"}[protocol]
	args := slices.Concat(strings.Fields("-nostdin -v warning "+options), []string{"-i", s.file}, strings.Fields("-c copy -f "+format))
	gatewaytest.StartProcess(t, "ffmpeg", exec.Command(s.ffmpeg, append(args, room.URLs[protocol])...), nil)
	page := s.browser.Open(s.node.URL+"/play/"+name, gatewaytest.PageOptions{Light: true})
	page.Resize(200, 300) // less to draw
	page.Wait("video and sound", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.Presented > 0 && r.In("audio").TotalAudioEnergy > 0 })
	harness.WatchMarks(page)
	return page
}

// wantSync checks each window of a period. An offset is positive if the sound is late.
func wantSync(t *testing.T, name string, page *gatewaytest.Page, from time.Time, length time.Duration) {
	t.Helper()
	windows := harness.MarkOffsets(page, from, length, window)
	var medians []time.Duration
	for i, offsets := range windows {
		if len(offsets) > 0 {
			medians = append(medians, harness.Percentile(offsets, 50))
		}
		if len(offsets) < 8 || harness.Percentile(offsets, 50).Abs() > maxOffset {
			t.Errorf("%s, after %v: got the offsets %v, want at least 8 with a median within %v", name, time.Duration(i)*window, offsets, maxOffset)
		}
	}
	if all := slices.Concat(windows...); len(all) > 0 {
		t.Logf("%s: %d offsets from %v to %v, p1 %v, p50 %v, p99 %v; medians from %v to %v: %v", name, len(all), slices.Min(all), slices.Max(all),
			harness.Percentile(all, 1), harness.Percentile(all, 50), harness.Percentile(all, 99), slices.Min(medians), slices.Max(medians), medians)
	}
	harness.CheckNoPageErrors(t, page)
}
