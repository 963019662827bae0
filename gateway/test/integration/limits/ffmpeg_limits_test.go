//go:build e2e

package limits_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// sharedFFmpegPixels has one room's publisher send video above the limit, which nothing may
// decode. Another room gets its live thumbnail, its recording's thumbnail and its composed video.
func sharedFFmpegPixels(t *testing.T) {
	t.Helper()
	program := testenv.Tool(t, "ffmpeg")
	a := fixture.RecordingClient{T: t, Node: fixture.Start(t, func(c *gateway.Config) {
		c.FFmpeg, c.RecordFFmpeg, c.RecordMinFree, c.TranscodeMaxPixels = program, program, 0, 160*96
	}), Token: ""}
	record := func(room, size string, thumbnailStatus int) (path string) {
		keyframe, err := exec.CommandContext(t.Context(), program, strings.Fields("-v error -f lavfi -i color=gray:s="+size+
			" -frames:v 1 -c:v libx264 -preset ultrafast -profile:v baseline -f h264 -")...).Output()
		if err != nil {
			t.Fatal(err)
		}
		clip := recordingtest.FakeVideo("H264", recordingtest.Small)
		clip.Frames = slices.Repeat([][]byte{keyframe}, len(clip.Frames))
		gatewaytest.PublishClips(t, a.Node.URL()+"/whip/"+room, gatewaytest.Way{}, &recordingtest.Sender{Clip: clip})
		gatewaytest.Eventually(t, "the room has video", func() bool {
			return strings.Contains(a.Node.Do(t, "GET", "/v1/rooms/"+room+"/publications/main", nil, "").Body, `"width"`)
		})
		a.Do(thumbnailStatus, "GET", "/v1/rooms/"+room+"/publications/main/thumbnail", "")
		path = strings.TrimPrefix(a.Do(201, "POST", "/v1/rooms/"+room+"/recordings", `{"compose":"grid"}`).Header.Get("Location"), a.Node.URL())
		gatewaytest.Eventually(t, "the recording has media", func() bool { return fixture.Decode[fixture.RecordingJSON](t, a.Do(200, "GET", path, "")).Bytes > 0 })
		a.Do(200, "POST", path+"/stop", "")
		return path
	}
	omitted := func(path string) []string {
		// Composing has the lowest priority, so a busy machine can delay it beyond the usual limit.
		for deadline := time.Now().Add(4 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
			c := fixture.Decode[struct{ Composite recording.Composite }](t, a.Do(200, "GET", path, "")).Composite
			if c.State == recording.CompositeReady {
				return c.Omitted
			} else if c.State == recording.CompositeFailed || time.Now().After(deadline) {
				t.Fatalf("got the composite %+v, want it ready", c)
			}
		}
	}
	greedy, normal := record("greedy", "1920x1080", 409), record("normal", "160x96", 200)
	if got := omitted(greedy); len(got) != 1 || !strings.Contains(got[0], "1920x1080") {
		t.Errorf("got the omissions %q, want the large video", got)
	}
	if got := omitted(normal); len(got) > 0 {
		t.Errorf("got the omissions %q in the other room, want none", got)
	}
	a.Do(404, "GET", greedy+"/thumbnails/0", "")
	a.Do(200, "GET", normal+"/thumbnails/0", "")
}
