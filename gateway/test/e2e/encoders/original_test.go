//go:build e2e && long && linux

package encoders_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// startAACShow starts a node, and sends the show to its room "demo" with AAC.
func startAACShow(t *testing.T, protocol, options string, flags ...string) *gatewaytest.Binary {
	t.Helper()
	ffmpeg := gatewaytest.FFmpegs(t)[0]
	flags = append(flags, "--"+protocol, ":0", "--ffmpeg", ffmpeg, "--turn", "off", "--record-min-free", "0", "--record-ffmpeg", "off")
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: flags})
	var room struct{ URLs map[string]string }
	harness.CallAPI(t, "POST", n.URL+"/v1/rooms", map[string]any{"name": "demo", "hls": true}, 201, &room)
	args := strings.Fields("-nostdin -v warning " + show + "-c:v libx264 -preset ultrafast -g 60 -sc_threshold 0 -c:a aac " + options)
	args = append(args, "-f", map[string]string{"rtmp": "flv", "srt": "mpegts"}[protocol], room.URLs[protocol])
	gatewaytest.StartProcess(t, "ffmpeg", exec.Command(ffmpeg, args...), nil)
	awaitPublication(t, n, `"kind":"audio","codec":"opus"`)
	return n
}

func awaitPublication(t *testing.T, n *gatewaytest.Binary, text string) {
	t.Helper()
	testwait.Eventually(t, "the publication has "+text, func() bool {
		return strings.Contains(harness.FetchText(t, n.URL+"/v1/rooms/demo/publications"), text)
	})
}

// copyHLS stores 6 s of the room's HLS.
func copyHLS(t *testing.T, n *gatewaytest.Binary) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "hls.mkv")
	recordingtest.FFmpeg(t, "-v", "fatal", "-i", n.URL+fixture.HLSIndex, "-t", "6", "-c", "copy", file)
	return file
}

func wantInSync(t *testing.T, machine *realtime.Machine, output, file string) {
	t.Helper()
	recordingtest.Decode(t, file)
	offsets := recordingtest.Offsets(t, file)
	t.Logf("%s: beeps %v after their flashes", output, offsets)
	if len(offsets) < 3 || offsets[len(offsets)/2].Abs() > 45*time.Millisecond {
		machine.Errorf("%s: want at least 3 beeps, within 45 ms", output)
	}
}

func TestE2EOpusOnDemand(t *testing.T) {
	t.Parallel()
	machine := realtime.Watch(t)
	n := startAACShow(t, "srt", "-ar 44100 -ac 1")
	harness.Request(t, 201, "POST", n.URL+"/v1/rooms/demo/recordings", "{}")
	wantInSync(t, machine, "HLS", copyHLS(t, n))
	if children := n.Transcoders(); len(children) > 0 {
		t.Errorf("got the child processes %v for HLS and a recording, want none", children)
	}
	recording := harness.StopRecording(t, n.URL, "demo")
	wantInSync(t, machine, "recording", harness.DecodeRecording(t, recording))
	if got := recording.Parts[0].Tracks[1].Codec; got != "AAC" {
		t.Errorf("got a recording with %s, want the encoder's AAC", got)
	}
	listen := func() {
		t.Helper()
		awaitPublication(t, n, `"sample_rate":44100,"channels":1,"converting":false`)
		v := gatewaytest.View(t, n.URL, "demo", fixture.CodecNamed(t, "opus"))
		awaitAudio(t, v, time.Second)
		awaitPublication(t, n, `"converting":true`)
		v.Close(t)
	}
	listen()
	testwait.Within(t, 30*time.Second+testwait.HangGuard, "the converter has ended", func() bool { return len(n.Transcoders()) == 0 })
	listen()
}

// The recording is requested before the converter runs. Only its video begins earlier. HLS has to convert 16 kHz.
func TestE2ERecordingHasOpusFromItsStart(t *testing.T) {
	t.Parallel()
	machine := realtime.Watch(t)
	n := startAACShow(t, "rtmp", "-ar 16000", "--record-audio", "opus")
	wantInSync(t, machine, "HLS", copyHLS(t, n))
	harness.Pause(t, time.Second) // to the middle of a GOP
	harness.Request(t, 201, "POST", n.URL+"/v1/rooms/demo/recordings", "{}")
	awaitPublication(t, n, `"converting":true`)
	awaitAudio(t, gatewaytest.View(t, n.URL, "demo", fixture.CodecNamed(t, "opus")), 4*time.Second)
	recording := harness.StopRecording(t, n.URL, "demo")
	wantInSync(t, machine, "recording", harness.DecodeRecording(t, recording))
	video, audio := recording.Parts[0].Tracks[0], recording.Parts[0].Tracks[1]
	sinceRequest := float64(video.Frames)/30 + float64(recording.Parts[0].Start)/1000
	if missing := sinceRequest - float64(audio.Frames)/50; audio.Codec != "opus" || missing > 0.3 {
		machine.Errorf("got %s that lacks %.2f s, want Opus for all the time since the request", audio.Codec, missing)
	}
}

func TestE2EPermanentConversion(t *testing.T) {
	t.Parallel()
	for _, n := range []*gatewaytest.Binary{startAACShow(t, "rtmp", "", "--ingest-audio", "opus"), startAACShow(t, "rtmp", "-ac 6")} {
		testwait.Eventually(t, "the converter runs without a viewer", func() bool { return len(n.Transcoders()) == 1 })
		if got := harness.FetchText(t, n.URL+"/v1/rooms/demo/publications"); strings.Contains(got, "original") {
			t.Errorf("got %s, want no original", got)
		}
	}
}

func TestE2ECutsBetweenAACAndOpus(t *testing.T) {
	t.Parallel()
	machine := realtime.Watch(t)
	n := startAACShow(t, "rtmp", "-ar 44100 -ac 1")
	gatewaytest.PublishClips(t, n.URL+"/whip/demo/guest", gatewaytest.Way{}, &recordingtest.Sender{Clip: recordingtest.Tone(t)})
	file := filepath.Join(t.TempDir(), "hls.mkv")
	args := strings.Fields("-nostdin -v fatal -i " + n.URL + fixture.HLSIndex + " -t 16 -c copy")
	harness.FetchText(t, n.URL+fixture.HLSIndex)
	reader := gatewaytest.StartProcess(t, "reader", exec.Command(recordingtest.Program(t), append(args, file)...), nil)
	harness.Request(t, 200, "PATCH", n.URL+"/v1/rooms/demo", `{"program_audio":"guest"}`)
	testwait.Eventually(t, "the Opus is encoded", func() bool { return len(n.Transcoders()) == 1 })
	harness.Pause(t, 4*time.Second)
	harness.Request(t, 200, "PATCH", n.URL+"/v1/rooms/demo", `{"program_audio":null}`)
	testwait.Eventually(t, "the encoder and the reader have ended", func() bool { return len(n.Transcoders()) == 0 && !reader.Running() })
	wantInSync(t, machine, "HLS", file)
	var tone time.Duration // it is much quieter than the beeps
	for samples := range slices.Chunk([]byte(recordingtest.FFmpeg(t, "-v", "error", "-i", file, "-ar", "8000", "-f", "u8", "-")), 80) {
		if peak := int(slices.Max(samples)) - 128; peak > 6 && peak < 24 {
			tone += 10 * time.Millisecond
		}
	}
	// On a busy machine ffmpeg starts late, and the node reports that.
	late := fixture.HLSMetric(harness.FetchText(t, "http://"+n.Admin+"/metrics"), `sluice_hls_silenced_seconds_total{cause="encoder"}`)
	t.Logf("%v of the guest's tone, and %.2f s of reported silence", tone, late)
	if tone < time.Second || tone.Seconds()+late < 3.8 {
		machine.Errorf("want 4 s, less 100 ms for each cut")
	}
}
