package gateway_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// A room and its publisher's session warn while HLS cannot carry the video.
func TestHLSWarnsOfVP8(t *testing.T) {
	t.Parallel()
	n := start(t, hlsWithoutFFmpeg)
	n.createRoom(t, "", `{"name":"demo"}`)
	hlsPublish(t, n, "demo", "", &recordingtest.Sender{Clip: recordingtest.FakeVideo("VP8", recordingtest.Small)})
	for _, step := range []struct {
		change string
		want   bool
	}{
		{`{"hls":false}`, false},
		{`{"hls":true}`, true},
		{`{"transcode":"auto"}`, true}, // the node has no ffmpeg
		{`{"hls":false}`, false},
	} {
		n.do(t, "PATCH", "/v1/rooms/demo", []string{"Content-Type", "application/json"}, step.change)
		for _, path := range []string{"/v1/rooms/demo", "/v1/rooms", "/s/" + n.Sessions().List()[0].ID() + "/status"} {
			if body := n.do(t, "GET", path, nil, "").Body; strings.Contains(body, "HLS cannot carry VP8") != step.want {
				t.Errorf("after %s, %s: got %s, want a warning: %v", step.change, path, body, step.want)
			}
		}
	}
}
