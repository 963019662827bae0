//go:build e2e && long && bench && linux

package past_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// startMediaMTX runs MediaMTX on the first core, where it records all rooms. With hls it also packages
// them as low-latency HLS, without a viewer. Its other settings are its defaults.
func startMediaMTX(t *testing.T, rooms int, hls bool) *loadedNode {
	t.Helper()
	rtmp := testenv.FreeAddress(t)
	m := harness.StartMediaMTX(t, fmt.Sprintf("rtmpAddress: %s\nhls: %t\nhlsAlwaysRemux: true\nhlsAddress: %s\npaths:\n  all_others:\n    record: true\n",
		rtmp, hls, testenv.FreeAddress(t)), "taskset", "-c", "0")
	n := &loadedNode{Binary: &gatewaytest.Binary{Process: m.Process}, pid: m.PID}
	for i := range rooms {
		name := fmt.Sprint("room", i)
		n.rooms = append(n.rooms, loadedRoom{name, map[string]string{"whip": m.WHIP(name), "rtmp": "rtmp://" + rtmp + "/" + name}})
	}
	_, n.idle = n.usage(t)
	return n
}

// TestE2EStoredWHIPCost compares DVR of streams with Opus with the last release and with MediaMTX.
func TestE2EStoredWHIPCost(t *testing.T) {
	const streams = 16
	program := gatewaytest.Build(t)
	converting := func(t *testing.T, program string) *loadedNode {
		t.Helper()
		return startLoadedNode(t, program, streams, withDVR, "--dvr-audio", "aac")
	}
	t.Run("original", func(t *testing.T) {
		ours, control := startLoadedNode(t, program, streams, withDVR), converting(t, harness.BuildRelease(t, harness.LastRelease))
		sendWHIP(t, ours, control)
		wantRatios(t, harness.LastRelease, measureCosts(t, ours, control), 0.4, 0.2)
		if children := harness.Metric(t, ours.Binary, "sluice_ffmpeg_processes"); children != 0 {
			t.Errorf("got %v child processes, want none", children)
		}
		ours.wantDVR(t)
	})
	t.Run("aac", func(t *testing.T) {
		ours, control := converting(t, program), converting(t, harness.BuildRelease(t, harness.LastRelease))
		sendWHIP(t, ours, control)
		wantRatios(t, harness.LastRelease, measureCosts(t, ours, control), 1.08, 1.15) // as for RTMP
		ours.wantDVR(t)
	})
	t.Run("original-160", func(t *testing.T) {
		ours, control := startLoadedNode(t, program, 10*streams, withDVR), startLoadedNode(t, program, streams, withDVR)
		sendWHIP(t, ours, control)
		wantRatios(t, "of 16", measureCosts(t, ours, control), 1, 1)
		ours.wantDVR(t)
	})
	t.Run("mediamtx", func(t *testing.T) {
		ours, control := startLoadedNode(t, program, streams, withDVR), startMediaMTX(t, streams, false)
		sendWHIP(t, ours, control)
		wantRatios(t, "MediaMTX", measureCosts(t, ours, control), 0.5, 2)
		ours.wantDVR(t)
	})
}

// TestE2EWatchedStreamCost compares DVR and live HLS of RTMP streams with MediaMTX.
func TestE2EWatchedStreamCost(t *testing.T) {
	const streams = 16
	ours, control := startLoadedNode(t, gatewaytest.Build(t), streams, withDVR), startMediaMTX(t, streams, true)
	sendRTMP(t, encodeLoop(t), endless, ours, control)
	ours.watchHLS(t)
	wantRatios(t, "MediaMTX", measureCosts(t, ours, control), math.Inf(1), 2) // only our CPU time includes a viewer's requests
	ours.wantDVR(t)
}

// TestE2EStoredCostBesideMediaMTX gives the figures of docs/performance.md that the tests above do not.
func TestE2EStoredCostBesideMediaMTX(t *testing.T) {
	const streams = 16
	program := gatewaytest.Build(t)
	t.Run("rtmp", func(t *testing.T) {
		ours, control := startLoadedNode(t, program, streams, withDVR), startMediaMTX(t, streams, false)
		sendRTMP(t, encodeLoop(t), endless, ours, control)
		wantRatios(t, "MediaMTX", measureCosts(t, ours, control), 1, 2)
		ours.wantDVR(t)
	})
	t.Run("whip-converted", func(t *testing.T) {
		ours, control := startLoadedNode(t, program, streams, withDVR, "--dvr-audio", "aac"), startMediaMTX(t, streams, false)
		sendWHIP(t, ours, control)
		costs := measureCosts(t, ours, control).costs
		t.Logf("each stream: %v; MediaMTX, which converts nothing: %v", costs[0], costs[1])
		ours.wantDVR(t)
	})
}
