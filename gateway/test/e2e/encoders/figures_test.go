//go:build e2e && long && bench && linux

package encoders_test

import (
	"fmt"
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

// Each viewer is the first of its stream, and so waits for ffmpeg to start.
func TestE2EFirstSoundFigures(t *testing.T) {
	c, clip := startOwner(t), encodeShow(t, 30, "")
	for name, n := range map[string]*gatewaytest.Member{"owner": c.Nodes[0], "edge": addEdge(c, gatewaytest.Build(t))} {
		t.Run(name, func(t *testing.T) {
			var waits, setups []time.Duration
			for i := range 20 {
				room, stop := sendToOwner(t, c, fmt.Sprint(name, i), clip)
				harness.Pause(t, time.Second) // a converter that began with the stream would show by now
				if got := publications(t, c, room); !strings.Contains(got, `"converting":false`) {
					t.Fatalf("got %s, want an original that is not being converted", got)
				}
				offered := time.Now()
				v := gatewaytest.View(t, n.URL, room, fixture.CodecNamed(t, "opus"))
				select {
				case <-v.Up:
				case <-time.After(testwait.HangGuard):
					t.Fatal("the viewer has not connected")
				}
				connected := time.Now()
				setups = append(setups, connected.Sub(offered))
				waits = append(waits, fixture.NextFrame(t, v).At.Sub(connected))
				if got := fixture.ServingNode(v.Session.Location()); got != n.Name {
					t.Fatalf("got a viewer on %s, want it on %s", got, n.Name)
				}
				v.Close(t)
				stop()
			}
			t.Logf("from %v to %v, after a median of %v to connect", slices.Min(waits), slices.Max(waits), harness.Percentile(setups, 50))
			realtime.AtMost(t, "median time from DTLS to the first sound", harness.Percentile(waits, 50), 300*time.Millisecond)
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

func TestE2EHLSCutFigures(t *testing.T) {
	realtime.AtMost(t, "stalls of hls.js", playThroughCuts(t), 0)
}
