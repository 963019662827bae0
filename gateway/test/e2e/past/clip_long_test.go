//go:build e2e && long && linux

package past_test

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestE2EClipOfConvertedAudio(t *testing.T) {
	if r := checkClipOfWHIP(t, "mp4a", "--dvr-audio", "aac"); !r.hasStartedChild() {
		t.Error("the node has started no child process, want a converter")
	}
}

// variant matches the height and the URI of a video rendition.
var variant = regexp.MustCompile(`RESOLUTION=\d+x(\d+).*\n(.+)`)

// TestE2EClipOfTranscodedRoom wants the source if HLS can carry it, and otherwise the largest rung.
// VP8 also gets a rung of the source's size, which an overloaded transcoder drops.
func TestE2EClipOfTranscodedRoom(t *testing.T) {
	for codec, c := range map[string]struct {
		ladder  string
		heights []int // that must be complete
	}{
		"H264": {"96:80k", []int{192, 96}},
		"VP8":  {"144:150k,96:80k", []int{144, 96}},
	} {
		t.Run(codec, func(t *testing.T) {
			video, audio := recordingtest.Video(t, codec, recordingtest.Large), recordingtest.Audio(t, "opus")
			r := startRoom(t, withDVR+`,"transcode":"auto"`, "--ffmpeg", gatewaytest.Tool(t, "ffmpeg"), "--transcode-ladder", c.ladder, "--transcode-slots", "2")
			gatewaytest.PublishClips(t, r.URLs["whip"], gatewaytest.Way{}, &recordingtest.Sender{Clip: video}, &recordingtest.Sender{Clip: audio})
			var complete []int
			query := awaitRange(t, r, "all renditions complete", func(query string) bool {
				complete = nil
				for _, m := range variant.FindAllStringSubmatch(r.get(fixture.DVRIndex+query), -1) {
					// A clip prefers a complete rendition to a larger one.
					if playlist := r.get("/dvr/demo/" + m[2]); !strings.Contains(playlist, "#EXT-X-GAP\n") && !strings.Contains(playlist, "#EXT-X-DISCONTINUITY\n") {
						height, _ := strconv.Atoi(m[1]) // it matched digits
						complete = append(complete, height)
					}
				}
				return !slices.ContainsFunc(c.heights, func(height int) bool { return !slices.Contains(complete, height) })
			})
			clip := r.clip(query)
			frames, height := recordingtest.Decode(t, clip), recordingtest.Still(t, clip, 0).Bounds().Dy()
			if best := slices.Max(complete); len(frames) != 2 || height != best {
				t.Errorf("got %v frames and a height of %d, want video and audio, and %d", frames, height, best)
			}
		})
	}
}
