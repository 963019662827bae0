//go:build e2e && long && linux

package encoders_test

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// converterFault is a signal to the converter of a stream.
type converterFault struct {
	name, protocol, format string
	signal                 syscall.Signal
}

func converterFaults() []converterFault {
	return []converterFault{{"killed", "srt", "mpegts", syscall.SIGKILL}, {"stopped", "rtmp", "flv", syscall.SIGSTOP}}
}

func TestE2EConverterFails(t *testing.T) {
	t.Parallel()
	for _, fault := range converterFaults() {
		t.Run(fault.name, func(t *testing.T) {
			t.Parallel()
			o := fault.inject(t)
			// A recording's video starts at the last keyframe, which must follow the outage.
			awaitAudio(t, o.listener, 2*time.Second)
			harness.Request(t, 201, "POST", o.node.URL+"/v1/rooms/demo/recordings", "{}")
			awaitAudio(t, o.listener, 6*time.Second)
			offsets := recordingtest.Offsets(t, harness.DecodeRecording(t, harness.StopRecording(t, o.node.URL, "demo")))
			if len(offsets) < 5 || max(-offsets[0], offsets[len(offsets)-1]) > 45*time.Millisecond {
				t.Errorf("got beeps %v after their flashes, want at least 5, all within 45 ms", offsets)
			}
		})
	}
}

// converterOutage is a stream whose converter has been replaced.
type converterOutage struct {
	node      *gatewaytest.Binary
	listener  *gatewaytest.Viewer // of the audio
	silence   time.Duration
	frameRate float64 // of the video meanwhile
}

// inject starts a stream, signals its converter, and waits for the audio of the next one. No video
// may be missing meanwhile.
func (f converterFault) inject(t *testing.T) (o converterOutage) {
	t.Helper()
	ffmpeg := gatewaytest.FFmpegs(t)[0]
	o.node = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--" + f.protocol, ":0", "--ffmpeg", ffmpeg, "--turn", "off", "--record-min-free", "0", "--record-audio", "opus"}})
	var room struct{ URLs map[string]string }
	harness.CallAPI(t, "POST", o.node.URL+"/v1/rooms", map[string]any{"name": "demo", "wait": true}, 201, &room)
	args := strings.Fields("-nostdin -v warning " + show + "-c:v libx264 -preset ultrafast -g 30 -c:a aac")
	gatewaytest.StartProcess(t, "ffmpeg", exec.Command(ffmpeg, append(args, "-f", f.format, room.URLs[f.protocol])...), nil)
	o.listener = gatewaytest.View(t, o.node.URL, "demo", fixture.CodecNamed(t, "opus"))
	fixture.NextFrame(t, o.listener)
	checkVideo := watchEveryFrame(t, o.node)

	old, failed := o.node.Transcoders(), time.Now()
	if len(old) != 1 {
		t.Fatalf("got the converters %v, want one", old)
	}
	if err := syscall.Kill(old[0].PID, f.signal); err != nil {
		t.Fatal(err)
	}
	gatewaytest.Eventually(t, "the converter has been replaced", func() bool {
		now := o.node.Transcoders()
		return len(now) == 1 && now[0].PID != old[0].PID
	})
	for len(o.listener.Frames) > 0 {
		<-o.listener.Frames
	}
	o.silence = fixture.NextFrame(t, o.listener).At.Sub(failed)
	o.frameRate = checkVideo()
	return o
}

// awaitAudio waits until a viewer has received another length of Opus.
func awaitAudio(t *testing.T, v *gatewaytest.Viewer, length time.Duration) {
	t.Helper()
	for range len(v.Frames) + int(length/(20*time.Millisecond)) {
		fixture.NextFrame(t, v)
	}
}
