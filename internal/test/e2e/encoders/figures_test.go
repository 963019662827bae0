//go:build e2e && long && bench && linux

package encoders_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestE2EConverterFigures(t *testing.T) {
	// To notice the fault, back off and start ffmpeg.
	limits := map[string]time.Duration{"killed": 3 * time.Second, "stopped": 8 * time.Second}
	for _, fault := range converterFaults() {
		t.Run(fault.name, func(t *testing.T) {
			o := fault.inject(t)
			realtime.AtMost(t, "silence", o.silence, limits[fault.name])
			realtime.AtLeast(t, "frames per second meanwhile", o.frameRate, 25)
		})
	}
}

func TestE2EInputLimitFigures(t *testing.T) {
	refusal, pause := exceedInputLimits(t)
	realtime.AtMost(t, "slowest refusal", refusal, 3*time.Second)
	realtime.AtMost(t, "longest pause of another stream", pause, time.Second)
}

func TestE2EMixFigures(t *testing.T) {
	for _, protocol := range []string{"rtmp", "srt"} {
		t.Run(protocol, func(t *testing.T) {
			n := startHLSShow(t, protocol, fastX264)
			startMix(t, n)
			harness.Pause(t, 5*harness.SettleTime) // the mix adapts to late audio
			file := readHLS(t, n, n.LocalURL(), 1)
			frames, offsets := recordingtest.Decode(t, file), recordingtest.Offsets(t, file)
			realtime.AtLeast(t, "frames in 8 s", slices.Min(frames), 200)
			realtime.AtLeast(t, "beeps", len(offsets), 5)
			realtime.AtMost(t, "largest offset of the sound", max(-offsets[0], offsets[len(offsets)-1]), 45*time.Millisecond)
		})
	}
}
