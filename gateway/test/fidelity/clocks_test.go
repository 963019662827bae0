//go:build e2e

package fidelity

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// TestVideoClocks also watches live HLS. A small error takes longer to find.
func TestVideoClocks(t *testing.T) {
	for _, protocol := range []string{bridge.RTMP, bridge.SRT, bridge.RTSP} {
		for clockError, settled := range map[float64]time.Duration{0: 0, -0.005: 70 * time.Second, -0.05: 10 * time.Second, 0.05: 10 * time.Second} {
			s := scenario{
				protocol: protocol, codec: [2]string{frames.H264, frames.AAC}, gop: 2 * time.Second, watched: true,
				clockError: clockError, settled: settled, length: settled + 10*time.Second,
			}
			if clockError != 0 {
				s.incident = wrongClock
			}
			t.Run(fmt.Sprintf("%s%+g", protocol, clockError), s.test)
		}
	}
}

func TestAudioClockHalts(t *testing.T) {
	for protocol, codec := range map[string]string{whipProtocol: frames.Opus, bridge.RTMP: frames.AAC, bridge.SRT: frames.AAC, bridge.RTSP: frames.AAC} {
		for _, lasts := range []time.Duration{1300 * time.Millisecond, 16 * time.Second} {
			s := scenario{
				protocol: protocol, codec: [2]string{frames.H264, codec}, gop: 2 * time.Second,
				incident: halt, at: 10 * time.Second, lasts: lasts, length: lasts + 20*time.Second,
			}
			t.Run(fmt.Sprint(protocol, "/", lasts), s.test)
		}
	}
}
