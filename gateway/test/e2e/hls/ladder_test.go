//go:build e2e && long && linux

package hls_test

import (
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

var hlsVariant = regexp.MustCompile(`[:,]BANDWIDTH=(\d+).*\n(.+)`)

// hlsStartLadder publishes a small picture with ffmpeg to a room with one rung and AAC. It
// returns the audio rendition, and the video renditions from the lowest up.
func hlsStartLadder(t *testing.T) (n *gatewaytest.Binary, audio string, video []string) {
	t.Helper()
	n = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{
		"--turn", "off", "--ffmpeg", gatewaytest.Tool(t, "ffmpeg"), "--transcode-ladder", "180:200k", "--transcode-slots", "1",
	}})
	harness.Request(t, 201, "POST", n.URL+"/v1/rooms", `{"name":"demo","hls":true,"transcode":"auto"}`)
	gatewaytest.StartFFmpeg(t, n.URL+"/whip/demo", gatewaytest.FFmpegOptions{Size: "480x270", FPS: 15, GOP: 30, Bitrate: "500k"})
	harness.AwaitRoom(t, n, "demo")
	var index string
	// The transcoder has a low priority, so on a busy machine it starts late.
	for deadline := time.Now().Add(3 * time.Minute); len(hlsVariant.FindAllString(index, -1)) < 2; harness.Pause(t, 200*time.Millisecond) {
		_, index = fixture.Get(t, http.DefaultClient, n.URL+fixture.HLSIndex)
		if time.Now().After(deadline) {
			t.Fatalf("got %s, want a playlist with the rung", index)
		}
	}
	if !strings.Contains(index, "mp4a.40.2") {
		t.Fatalf("got %s, want AAC", index)
	}
	variants := hlsVariant.FindAllStringSubmatch(index, -1)
	bandwidth := func(v []string) int { n, _ := strconv.Atoi(v[1]); return n }
	slices.SortFunc(variants, func(a, b []string) int { return bandwidth(a) - bandwidth(b) })
	for _, v := range variants {
		video = append(video, "/hls/demo/"+v[2])
	}
	return n, fixture.HLSRenditions("demo", index)[0], video
}
