//go:build e2e && linux && !race && long

package greedy_test

import "testing"

func TestPastOfEachSize(t *testing.T) {
	for _, s := range []size{manySmall, fewLarge, fast} {
		t.Run(s.name, func(t *testing.T) {
			run(t, scenario{credential: tenant, way: rtmpWay("RTMP", false), stage: live, size: s, output: past})
		})
	}
}

func TestLargeFormatsInOtherOutputs(t *testing.T) {
	for _, o := range []output{hls, recording, destinations, rtspPlayers} {
		t.Run(o.name, func(t *testing.T) {
			run(t, scenario{credential: tenant, way: rtmpWay("RTMP", false), stage: live, size: largeFormats, output: o})
		})
	}
}
