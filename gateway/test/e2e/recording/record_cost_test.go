//go:build e2e && long && bench && linux

package recording_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func cpuDuring(t *testing.T, n *gatewaytest.Binary, do func()) time.Duration {
	t.Helper()
	before := n.CPU(t)
	do()
	return n.CPU(t) - before
}

// TestE2ERecordMany ingests 50 rooms of 2.5 Mbit/s, first without and then with
// recording.
func TestE2ERecordMany(t *testing.T) {
	const rooms, window = 50, 10 * time.Second
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: harness.RecordFlags})
	video := recordingtest.FakeVideo("H264", recordingtest.Picture{Kbps: 2500})
	for i := range rooms {
		gatewaytest.PublishClips(t, fmt.Sprint(n.URL, "/whip/room", i), gatewaytest.Way{}, &recordingtest.Sender{Clip: video}, &recordingtest.Sender{Clip: recordingtest.FakeAudio()})
	}
	percent := func() float64 {
		return 100 * cpuDuring(t, n, func() { harness.Pause(t, window) }).Seconds() / window.Seconds()
	}
	without := percent()
	for i := range rooms {
		harness.Request(t, 201, "POST", fmt.Sprint(n.URL, "/v1/rooms/room", i, "/recordings"), "")
	}
	with := percent()
	var frames []int
	var incomplete int
	for i := range rooms {
		r := harness.StopRecording(t, n.URL, fmt.Sprint("room", i))
		frames = append(frames, r.Parts[0].Tracks[0].Frames)
		if !r.Complete {
			incomplete++
		}
	}
	realtime.AtMost(t, "incomplete recordings", incomplete, 0)
	realtime.AtLeast(t, "frames of the shortest recording", slices.Min(frames), 300)
	t.Logf("%d rooms take %.1f %% of a core, and %.1f %% when they are recorded", rooms, without, with)
}
