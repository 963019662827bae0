//go:build e2e

package broadcast_test

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// A room and its publisher's session warn while HLS cannot carry the video.
func TestHLSWarnsOfVP8(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.HLSWithoutFFmpeg)
	n.CreateRoom(t, "", `{"name":"demo"}`)
	fixture.HLSPublish(t, n, "demo", "", &recordingtest.Sender{Clip: recordingtest.FakeVideo("VP8", recordingtest.Small)})
	for _, step := range []struct {
		change string
		want   bool
	}{
		{`{"hls":false}`, false},
		{`{"hls":true}`, true},
		{`{"transcode":"auto"}`, true}, // the node has no ffmpeg
		{`{"hls":false}`, false},
	} {
		n.Do(t, "PATCH", "/v1/rooms/demo", []string{"Content-Type", "application/json"}, step.change)
		for _, path := range []string{"/v1/rooms/demo", "/v1/rooms", "/s/" + n.Sessions().List()[0].ID() + "/status"} {
			if body := n.Do(t, "GET", path, nil, "").Body; strings.Contains(body, "HLS cannot carry VP8") != step.want {
				t.Errorf("after %s, %s: got %s, want a warning: %v", step.change, path, body, step.want)
			}
		}
	}
}
