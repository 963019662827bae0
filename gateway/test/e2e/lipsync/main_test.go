//go:build e2e && linux

// Package lipsync_test measures how far converted audio is from its video.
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
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const maxOffset = 45 * time.Millisecond

// studio has a node, and a file of H264 and AAC with a flash and a beep in each second.
type studio struct {
	node         *gatewaytest.Binary
	ffmpeg, file string
}

// startStudio starts a program as the node. The file has a keyframe every gop frames, at 30 frames
// a second. Its whole length is encoded, because each repetition of a loop would shift the AAC.
func startStudio(t *testing.T, program string, length time.Duration, gop int, flags ...string) studio {
	t.Helper()
	s := studio{ffmpeg: gatewaytest.FFmpegs(t)[0], file: filepath.Join(t.TempDir(), "show.flv")}
	harness.FFmpeg(t, "-f", "lavfi", "-i", "color=s=64x36:r=30:d=1,drawbox=c=white:t=fill:enable='between(n,15,20)',loop=-1:30,setpts=N/30/TB",
		"-f", "lavfi", "-i", "aevalsrc='0.8*sin(2*PI*1000*t)*between(t,0.5,0.6)':s=44100:d=2,aloop=-1:44100,asetpts=N/SR/TB",
		"-t", fmt.Sprint(length.Seconds()), "-r", "30", "-c:v", "libx264", "-preset", "ultrafast", "-threads", "1", "-g", fmt.Sprint(gop), "-c:a", "aac", "-aac_coder", "fast", s.file)
	s.node = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{
		Command: []string{program},
		Flags:   slices.Concat([]string{"--rtmp", "127.0.0.1:0", "--srt", "127.0.0.1:0", "--ffmpeg", s.ffmpeg, "--turn", "off"}, harness.RecordFlags, flags),
	})
	return s
}

// publish sends the file to a new room with the given input options, and waits until it is live.
func (s studio) publish(t *testing.T, name, protocol, options string) {
	t.Helper()
	var room struct{ URLs map[string]string }
	harness.CallAPI(t, "POST", s.node.URL+"/v1/rooms", map[string]any{"name": name, "wait": true}, 201, &room)
	// By default ffmpeg's MPEG-TS holds back such small audio frames for 350 ms. At 128 kbit/s it sends them after 100 ms or so.
	format := map[string]string{"rtmp": "flv", "srt": "mpegts -muxdelay 0.2"}[protocol]
	args := slices.Concat(strings.Fields("-nostdin -v warning "+options), []string{"-i", s.file}, strings.Fields("-c copy -f "+format))
	gatewaytest.StartProcess(t, "ffmpeg", exec.Command(s.ffmpeg, append(args, room.URLs[protocol])...), nil)
	harness.AwaitRoom(t, s.node, name)
}
