//go:build e2e

package fidelity

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// TestFirstReport uses B-frames, with which the arrivals do not show how the tracks relate.
func TestFirstReport(t *testing.T) {
	for name, s := range map[string]scenario{
		"start":      {},
		"late audio": {change: [2]string{audio: beginsLate}, changeAt: [2]time.Duration{audio: 3 * time.Second}},
		"reconnect":  {incident: reconnect, at: 6 * time.Second, lasts: 2 * time.Second},
	} {
		s.protocol, s.codec, s.bFrames = whipProtocol, [2]string{frames.H264, frames.Opus}, true
		s.gop, s.length = 2*time.Second, 14*time.Second
		for _, s.firstReport = range [][2]string{{reportEarly, reportEarly}, {reportLate, reportLate}, {video: reportLost}, {audio: reportLost}} {
			t.Run(fmt.Sprintf("%s/video=%s,audio=%s", name, s.firstReport[video], s.firstReport[audio]), s.test)
		}
	}
}
