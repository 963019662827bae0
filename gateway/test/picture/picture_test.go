// Package picture publishes real video in every codec, and compares what each output shows with what
// was sent. A scenario chooses how packets divide a picture, where the color is stated, and the rotation.
//
// There are three judges. Go compares the coded data, assembled as libwebrtc does it, and the stated
// color and rotation. ffmpeg decodes the same outputs (tag e2e). Chromium plays AV1, and publishes.
//
//	go test ./gateway/test/picture -seeds=0-499
//	go test -tags=e2e,long ./gateway/test/picture -v -run TestE2EEveryPicture   # logs a table
package picture

import (
	"flag"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

var (
	seedList = flag.String("seeds", "0-9"+testwait.Size("", ",+500"), "the seeds, such as 0-99,417, or +500 for new ones")
	showLogs = flag.Bool("logs", false, "print the nodes' logs")
)

// encoderScenarios imitate real publishers.
var encoderScenarios = []scenario{
	// OBS with a hardware encoder at a constant bitrate, with tiles, and with look-ahead.
	{clip{frames.AV1, "plain", full709}, likeOBS, paddingLast, 1200, color{}, oneByte, 0},
	{clip{frames.AV1, "tiles", full601}, separate, withMetadata, 1200, color{}, oneByte, 0},
	{clip{frames.AV1, "hidden-svt", limited709}, likeOBS, noAddition, 1200, color{}, oneByte, 0},
	{clip{frames.H264, "slices", limited709}, separate, paddingLast, 100, color{}, oneByte, 0},
	{clip{frames.H265, "slices", full601}, aggregated, withMetadata, 100, color{}, oneByte, 0},
	// Chromium, also on a phone.
	{clip{frames.H264, "plain", full709}, aggregated, noAddition, 1200, full709, oneByte, 180},
	{clip{frames.VP8, "plain", color{}}, separate, noAddition, 100, full709, highIDs, 90},
	{clip{frames.VP9, "plain", color{}}, separate, noAddition, 100, full601, oneByte, 270},
	{clip{frames.AV1, "plain", color{}}, aggregated, noAddition, 100, full709, oneByte, 90},
}

func TestEncoders(t *testing.T) {
	t.Parallel()
	simulate(t, encoderScenarios, checkOutputs)
}

func TestSeeds(t *testing.T) {
	t.Parallel()
	var scenarios []scenario
	for _, seed := range sim.ParseSeeds(t, *seedList) {
		scenarios = append(scenarios, scenarioOf(seed))
	}
	simulate(t, scenarios, checkOutputs)
}
