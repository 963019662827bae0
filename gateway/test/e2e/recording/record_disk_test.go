//go:build e2e && long && linux

package recording_test

import (
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/realtime"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recorder"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2ERecordDisk records onto failing file systems. The viewer must be unaffected,
// and the room's events must report the outcome.
func TestE2ERecordDisk(t *testing.T) { recordOnBadDisks(t) }

// recordOnBadDisks returns a viewer's longest wait for a frame during each fault.
func recordOnBadDisks(t *testing.T) (pauses []time.Duration) {
	t.Helper()
	clip := recordingtest.Video(t, "H264", recordingtest.Picture{Width: 320, Height: 192, Kbps: 2500})
	var all sync.WaitGroup
	faults := []string{"filling", "full", "read-only", "slow"}
	pauses = make([]time.Duration, len(faults))
	for i, name := range faults {
		all.Go(func() { t.Run(name, func(t *testing.T) { pauses[i] = recordOnBadDisk(t, name, clip) }) })
	}
	all.Wait()
	return pauses
}

// followFrames reads a viewer's frames in the background. stop waits for those that were sent
// before the call, and returns how many are missing and the longest wait for one.
func followFrames(t *testing.T, v *gatewaytest.PacketViewer, sender *recordingtest.Sender) (stop func() (missing int, longest time.Duration)) {
	t.Helper()
	const frameTicks = 90000 / 30
	var mu sync.Mutex // guards the variables below
	var timestamps []uint32
	var pause time.Duration
	var reading sync.WaitGroup
	t.Cleanup(reading.Wait)
	reading.Go(func() {
		for last := time.Now(); t.Context().Err() == nil; {
			select {
			case <-t.Context().Done():
			case p := <-v.Packets:
				if p.Marker {
					mu.Lock()
					timestamps, pause, last = append(timestamps, p.Timestamp), max(pause, time.Since(last)), time.Now()
					mu.Unlock()
				}
			}
		}
	})
	sent := sender.Sent()
	return func() (missing int, longest time.Duration) {
		wanted := sender.Sent() - sent
		gatewaytest.Eventually(t, "the viewer has the latest frames", func() bool {
			mu.Lock()
			defer mu.Unlock()
			if len(timestamps) <= wanted {
				return false
			}
			span := timestamps[len(timestamps)-1] - timestamps[0]
			missing, longest = int(span/frameTicks)+1-len(timestamps), pause
			return true
		})
		return missing, longest
	}
}

func recordOnBadDisk(t *testing.T, fault string, clip *recordingtest.Clip) time.Duration {
	t.Helper()
	disk := gatewaytest.NewDisk(t, 32)
	n := gatewaytest.Start(t, fixture.WithRecording, func(c *gateway.Config) {
		c.RecordDir = disk.Dir
		if fault == "filling" {
			c.RecordMinFree = gateway.Size(disk.Available() - 2500<<10)
		}
	})
	url, log := harness.RecordRoom(t, n.URL(), "demo"), &fixture.LogReader{Node: fixture.AsNode(n), Client: n.Client}
	log.Next(t) // the snapshot
	sender := &recordingtest.Sender{Clip: clip}
	machine := realtime.Watch(t)
	gatewaytest.PublishClips(t, url, gatewaytest.Way{}, sender)
	fixture.NextRecordingEvent(t, log, events.RecordingStarted)
	viewer := gatewaytest.ViewPackets(t, n.URL(), "demo", fixture.CodecNamed(t, "H264"))
	fixture.LadderAwaitFrames(t, viewer, 60) // the viewer is past the keyframe cache
	stopViewing := followFrames(t, viewer, sender)

	cause, finalEvent, refusal := recorder.Disk, events.RecordingFailed, http.StatusInsufficientStorage
	switch fault {
	case "filling":
		finalEvent = events.RecordingReady
	case "full":
		disk.Fill()
	case "read-only":
		disk.Break()
		refusal = http.StatusServiceUnavailable
	case "slow":
		disk.Slow(2*time.Second, 3*time.Second)
		harness.StopRecording(t, n.URL(), "demo")
		cause, finalEvent, refusal = recorder.Stopped, events.RecordingReady, http.StatusCreated
	}
	fixture.NextRecordingEvent(t, log, events.RecordingStopped)
	event := fixture.NextRecordingEvent(t, log, finalEvent)
	harness.Request(t, refusal, "POST", n.URL()+"/v1/rooms/demo/recordings", "")

	missing, longest := stopViewing()
	if missing > 0 {
		machine.Errorf("the viewer lacks %d frames", missing)
	}
	t.Logf("%s, cause %s, %q; another start: %d", finalEvent, event.Cause, event.Error, refusal)
	if event.Cause != string(cause) || event.Complete != (fault == "slow") {
		t.Errorf("got %+v", event)
	}
	if fault == "full" {
		disk.Free()
	}
	if fault != "read-only" {
		harness.DecodeRecording(t, harness.AwaitRecording(t, n.URL(), "demo", recording.Ready))
	}
	return longest
}
