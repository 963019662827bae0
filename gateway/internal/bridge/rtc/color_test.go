package rtc

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestColorIsPushedAndPulled(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		s := newServer(t)
		s.publish(t, nil, &bridge.Format{Video: true, Codec: frames.VP8, Color: recordingtest.Full709})
		for _, f := range read(t, pull(t, s.url+"/whep"), 5)[frames.VP8] {
			if f.Format.Color != recordingtest.Full709 {
				t.Errorf("frame %d: got %v, want %v", numberOf(f), f.Format.Color, recordingtest.Full709)
			}
		}
	})
}
