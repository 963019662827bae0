//go:build e2e && long && bench && linux

package recording_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/bench"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2ERecordCost forwards 2.5 Mbit/s to 20 viewers, alternately with and without
// recording. It logs the cost and fails only on lost media.
func TestE2ERecordCost(t *testing.T) {
	n := gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: harness.RecordFlags})
	var ratios, finishing []float64
	var p99 [2][]float64
	for pair := range 5 {
		var cpu [2]time.Duration
		for _, on := range [][]int{{0, 1}, {1, 0}}[pair%2] {
			room := fmt.Sprintf("room-%d-%d", pair, on)
			if on == 1 {
				harness.RecordRoom(t, n.URL, room)
			}
			var measuring sync.WaitGroup
			measuring.Go(func() {
				harness.Pause(t, 2*time.Second) // the viewers join
				cpu[on] = cpuDuring(t, n, func() { harness.Pause(t, 8*time.Second) }) / 8
			})
			cfg := bench.DefaultConfig()
			cfg.WHIP, cfg.WHEP, cfg.Viewers = n.URL+"/whip/"+room, n.URL+"/whep/"+room, []int{20}
			cfg.Settle, cfg.Duration, cfg.Sample = 2*time.Second, 8*time.Second, 1
			report, err := bench.Run(t.Context(), cfg)
			measuring.Wait()
			if err != nil || !report.Served() || report.Steps[0].Media.Missing > 0 {
				t.Fatalf("got %+v, %v", report, err)
			}
			p99[on] = append(p99[on], report.Steps[0].Media.Latency.P99)
			if on == 1 {
				var r fixture.RecordingJSON
				took := cpuDuring(t, n, func() { r = harness.StopRecording(t, n.URL, room) })
				if !r.Complete || r.Bytes < 2<<20 {
					t.Errorf("got %+v", r)
				}
				finishing = append(finishing, took.Seconds()*1e6/float64(r.Duration))
			}
		}
		t.Logf("%v of CPU a second without recording, %v with it", cpu[0], cpu[1])
		ratios = append(ratios, 100*float64(cpu[1]-cpu[0])/float64(cpu[0]))
	}
	slices.Sort(ratios)
	t.Logf("recording adds %.1f %% of CPU (the median of %.1f); p99 in ms without %.2f, with %.2f; finishing takes %.1f ms for each second recorded",
		ratios[2], ratios, p99[0], p99[1], finishing)
}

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
