//go:build e2e

package fidelity

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
)

// At a low frame rate, B-frames and an encoder's lookahead put seconds between a picture's time and its arrival.
func TestLowFrameRates(t *testing.T) {
	const length, from, to = 30 * time.Second, 8 * time.Second, 20 * time.Second
	falling := slowPeriod{from, to, time.Second}
	all := []string{bridge.RTMP, bridge.SRT, bridge.RTSP, whipProtocol}
	buffered := all[:3] // a WHIP encoder neither holds frames nor sends them long before their time
	for name, c := range map[string]struct {
		protocols []string
		scenario
	}{
		"falling":                {all, scenario{slow: falling, bFrames: true}},
		"falling pyramid":        {all, scenario{slow: falling, bFrames: true, pyramid: true}},
		"1 fps":                  {all, scenario{slow: slowPeriod{0, length, time.Second}, bFrames: true}},
		"1 fps pyramid":          {all, scenario{slow: slowPeriod{0, length, time.Second}, bFrames: true, pyramid: true}},
		"1 fps in bursts":        {buffered, scenario{slow: slowPeriod{0, length, time.Second}, bFrames: true, pyramid: true, bursts: true}},
		"0.5 fps":                {buffered, scenario{slow: slowPeriod{0, length, 2 * time.Second}}},
		"2 fps":                  {all, scenario{slow: slowPeriod{0, length, time.Second / 2}, bFrames: true}},
		"still":                  {buffered, scenario{slow: slowPeriod{from, to, to - from}, bFrames: true}},
		"lookahead":              {buffered, scenario{slow: falling, lookahead: 10}},
		"lookahead at 0.5 fps":   {buffered, scenario{slow: slowPeriod{from, to, 2 * time.Second}, lookahead: 4, bFrames: true}},
		"lookahead to the end":   {buffered, scenario{slow: slowPeriod{from, length, time.Second}, lookahead: 6, bFrames: true}},
		"lookahead and B-frames": {buffered, scenario{slow: falling, lookahead: 12, bFrames: true}},
	} {
		for _, protocol := range c.protocols {
			s := c.scenario
			s.protocol, s.codec, s.length, s.gop = protocol, [2]string{frames.H264, frames.AAC}, length, 24*time.Second
			if protocol == whipProtocol {
				s.codec[audio] = frames.Opus
			}
			t.Run(protocol+"/"+name, s.testSlow)
		}
	}
}
