//go:build e2e && long && linux

package past_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2EOutputsShareOneConverter has DVR, live HLS and a destination, which is another room of the node.
func TestE2EOutputsShareOneConverter(t *testing.T) {
	video, audio := recordingtest.Video(t, "H264", recordingtest.Small), recordingtest.Audio(t, "opus")
	r := startRoom(t, withDVR, "--dvr-audio", "aac", "--ffmpeg", gatewaytest.FFmpegs(t)[0], "--rtmp", "127.0.0.1:0", "--dial-allow", "127.0.0.1/32")
	harness.Request(t, http.StatusCreated, "POST", r.URL+"/v1/rooms", `{"name":"copy",`+withDVR+`}`)
	gatewaytest.PublishClips(t, r.URLs["whip"], gatewaytest.Way{}, &recordingtest.Sender{Clip: video}, &recordingtest.Sender{Clip: audio})
	r.awaitStored(time.Time{}, time.Second)
	harness.Request(t, http.StatusCreated, "PUT", r.URL+"/v1/rooms/demo/destinations/copy", fmt.Sprintf(`{"url":%q}`, strings.Replace(r.URLs["rtmp"], "/demo", "/copy", 1)+"/key"))
	live := r.get("/hls/demo/index.m3u8")
	if !strings.Contains(live, "mp4a") {
		t.Errorf("got %s, want AAC", live)
	}
	joined := time.Now()
	end := r.awaitStored(joined, 13*time.Second).To
	if got := harness.Metric(t, r.Binary, "sluice_ffmpeg_processes"); got != 1 {
		t.Errorf("got %v processes, want 1", got)
	}
	query := fixture.DVRRange(joined.Add(2*time.Second), end.Add(-time.Second))
	wantLipSync(t, r.clip(query), 0, 9)
	wantLipSync(t, harness.WriteFileIn(t, t.TempDir(), "copy.mp4", []byte(r.get("/dvr/copy/clip.mp4"+query))), 0, 9)
	for _, metric := range []string{"sluice_dvr_silenced_seconds_total", "sluice_hls_silenced_seconds_total"} {
		if got := harness.Metric(t, r.Binary, metric); got > 0 {
			t.Errorf("got %v for %s, want 0", got, metric)
		}
	}
}

// TestE2EOriginalAudioAfterARestart changes the setting between two shows, which stay in one timeline.
func TestE2EOriginalAudioAfterARestart(t *testing.T) {
	video, audio := recordingtest.Video(t, "H264", recordingtest.Small), recordingtest.Audio(t, "opus")
	flags := []string{"--ffmpeg", gatewaytest.FFmpegs(t)[0], "--data", t.TempDir(), "--turn", "off", "--record-min-free", "0"}
	r := startRoom(t, withDVR, append(flags, "--dvr-audio", "aac")...)
	show := func() (processes float64) {
		began := time.Now()
		p := gatewaytest.PublishClips(t, r.URL+"/whip/demo", gatewaytest.Way{}, &recordingtest.Sender{Clip: video}, &recordingtest.Sender{Clip: audio})
		defer p.Close()
		r.awaitStored(began, 11*time.Second)
		return harness.Metric(t, r.Binary, "sluice_ffmpeg_processes")
	}
	converted := show()
	if err := r.Stop(); err != nil {
		t.Fatal(err)
	}
	r.Binary = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: flags})
	kept := show()
	spans := r.spans()
	if converted != 1 || kept != 0 || len(spans) != 2 {
		t.Fatalf("got %v and %v processes and the spans %+v, want 1, 0 and two spans", converted, kept, spans)
	}
	for i, codec := range []string{"mp4a", "opus"} {
		if index := r.get(fixture.DVRIndex + spans[i].Query()); !strings.Contains(index, codec) {
			t.Errorf("got %s, want %s", index, codec)
		}
		wantLipSync(t, r.clip(spans[i].Query()), 0, 10)
		wantLipSync(t, r.URL+fixture.DVRIndex+spans[i].Query(), 0, 10)
	}
	clip := r.get(fixture.DVRClip + spans[1].Query())
	for i, packet := range audio.Frames {
		if !strings.Contains(clip, string(packet)) {
			t.Errorf("the clip lacks the packet %d of each second", i)
		}
	}
}
