//go:build e2e && long && linux

package past_test

import (
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// liveViewers are a WebRTC viewer and an HLS viewer of fixture.NumberedVideo.
type liveViewers struct {
	room   room
	sender *recordingtest.Sender

	webRTC   *gatewaytest.Viewer
	playlist string
	fetched  map[string]bool // segments

	byWebRTC, byHLS []int // the numbers of the frames that each has received
}

func startLiveViewers(t *testing.T, r room, sender *recordingtest.Sender) *liveViewers {
	t.Helper()
	v := &liveViewers{room: r, sender: sender, fetched: map[string]bool{}}
	harness.AwaitRoom(t, r.Binary, "demo")
	// Over UDP, the viewer's own socket overflows at high rates when the machine is busy.
	v.webRTC = gatewaytest.ViewWith(t, r.URL, "demo", fixture.OverTCP, fixture.CodecNamed(t, "H264"))
	v.playlist = fixture.HLSRenditions("demo", r.get(fixture.HLSIndex))[0]
	v.catchUp()
	v.byWebRTC = nil // a joining viewer may skip to a keyframe
	return v
}

// catchUp waits until both viewers have the frames that have been sent so far.
func (v *liveViewers) catchUp() {
	v.room.t.Helper()
	sent := v.sender.Sent()
	hasAll := func(frames []int) bool { return len(frames) > 0 && frames[len(frames)-1] >= sent }
	gatewaytest.Eventually(v.room.t, "the live viewers have the latest frames", func() bool {
		for len(v.webRTC.Frames) > 0 {
			v.byWebRTC = append(v.byWebRTC, fixture.FrameNumbers(string((<-v.webRTC.Frames).Data))...)
		}
		for _, segment := range fixture.HLSParse(v.playlist, v.room.get(v.playlist)).Segments {
			if !v.fetched[segment] {
				v.fetched[segment], v.byHLS = true, append(v.byHLS, fixture.FrameNumbers(v.room.get(segment))...)
			}
		}
		return hasAll(v.byWebRTC) && hasAll(v.byHLS)
	})
}

// countMissing returns how many numbers are missing between the lowest and the highest.
func countMissing(numbers []int) int {
	distinct := slices.Compact(slices.Sorted(slices.Values(numbers)))
	return distinct[len(distinct)-1] - distinct[0] + 1 - len(distinct)
}
