//go:build e2e && long && linux

package encoders_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/camera"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// cameraAudio lists formats with the options that make ffmpeg write their raw samples.
var cameraAudio = []struct{ rtpmap, options string }{
	{"PCMA/8000", "-ar 8000 -f alaw"},
	{"L16/44100/2", "-ar 44100 -ac 2 -f s16be"},
	{"PCMU/16000", "-ar 16000 -f mulaw"},
	{"G722/8000", "-ar 16000 -f g722"},
	{"G726-24/8000", "-ar 8000 -b:a 24k -f g726le"},
	{"AAL2-G726-32/8000", "-ar 8000 -b:a 32k -f g726"},
}

// pullDevice adds a camera with a flash and a beep in each second to the room "demo" of a new node.
func pullDevice(t *testing.T, video string, audio int, quirks ...camera.Quirk) fixture.Node {
	t.Helper()
	const beep = "-v error -f lavfi -i aevalsrc='0.8*sin(2*PI*1000*t)*between(t,0.5,0.6)':s=48000 -t 1 "
	samples := []byte(recordingtest.FFmpeg(t, strings.Fields(beep+cameraAudio[audio].options+" -")...))
	sounds, pictures := slices.Collect(slices.Chunk(samples, len(samples)/50)), recordingtest.Video(t, video, recordingtest.Small).Frames
	url := camera.Device{
		Video:  camera.Track{RTPMap: video + "/90000", Interval: time.Second / 30, Frame: func(n int) []byte { return pictures[n%30] }},
		Audio:  camera.Track{RTPMap: cameraAudio[audio].rtpmap, Interval: time.Second / 50, Frame: func(n int) []byte { return sounds[n%50] }},
		Quirks: quirks,
	}.Start(t)
	n := fixture.Start(t, fixture.WithDialLoopback, fixture.WithRecording, func(c *gateway.Config) {
		c.FFmpeg, c.RTSP, c.TranscodeSlots = gatewaytest.FFmpegs(t)[0], ":0", 4
	})
	n.CreateRoom(t, "", `{"name":"demo","hls":true,"rtsp":true}`)
	fixture.RequestOK(t, n.Node, "PUT", "/v1/rooms/demo/sources/main", `{"url":"`+url+`"}`)
	fixture.WaitLive(t, n.LocalURL(), "demo")
	return n
}

// Each case converts audio three times and transcodes video in real time, so none runs in parallel.
func TestE2ECameraQuirks(t *testing.T) {
	for seed := range cameraAudio {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			// These make the times depend on the arrivals, so package rtsp checks them in virtual time.
			quirks := slices.DeleteFunc(camera.Combine(uint64(seed)), func(q camera.Quirk) bool {
				return q == camera.NoReports || q == camera.SlowVideoClock || q == camera.FastVideoClock
			})
			machine := realtime.Watch(t)
			n := pullDevice(t, []string{"H264", "H265"}[seed%2], seed, quirks...)
			var room struct{ URLs struct{ RTSP string } }
			n.Get(t, "/v1/rooms/demo", &room)
			harness.Request(t, 201, "POST", n.LocalURL()+"/v1/rooms/demo/recordings", "{}")
			files := []string{readHLS(t, n, n.LocalURL(), 5), filepath.Join(t.TempDir(), "rtsp.nut")}
			recordingtest.FFmpeg(t, "-v", "fatal", "-rtsp_transport", "tcp", "-i", room.URLs.RTSP, "-t", "5", "-c:v", "copy", "-c:a", "pcm_s16le", files[1])
			fixture.RequestOK(t, n.Node, "PATCH", "/v1/rooms/demo", `{"transcode":"auto"}`) // RTMP needs H264
			pushed := storeDestination(t, n.LocalURL(), "rtmp", 5)
			files = append(files, pushed(), harness.DecodeRecording(t, harness.StopRecording(t, n.LocalURL(), "demo")))
			for _, file := range files {
				frames, offsets := recordingtest.Decode(t, file), recordingtest.Offsets(t, file)
				t.Logf("%s: beeps %v after their flashes", filepath.Base(file), offsets)
				if len(frames) != 2 || len(offsets) < 3 || offsets[len(offsets)/2].Abs() > 45*time.Millisecond {
					machine.Fatalf("%q, %s: got %v frames and beeps %v after their flashes, want both tracks within 45 ms", quirks, filepath.Base(file), frames, offsets)
				}
			}
		})
	}
}

func TestE2ECameraWithAllQuirksInChromium(t *testing.T) {
	b := gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{})
	for _, audio := range []int{1, 3} { // one is converted, and one forwarded
		wantPlayback(t, b, pullDevice(t, "H264", audio, camera.Harmless()...), "H264")
	}
}
