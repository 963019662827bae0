//go:build e2e && long && linux

package recording_test

import (
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/events"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/fixture"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recorder"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// TestE2ERecordDisk records onto failing file systems. The viewer must be unaffected,
// and the room's events must report the outcome.
func TestE2ERecordDisk(t *testing.T) {
	clip := recordingtest.Video(t, "H264", recordingtest.Picture{Width: 320, Height: 192, Kbps: 2500})
	var all sync.WaitGroup
	defer all.Wait()
	for _, name := range []string{"filling", "full", "read-only", "slow"} {
		all.Go(func() { t.Run(name, func(t *testing.T) { recordOnBadDisk(t, name, clip) }) })
	}
}

func recordOnBadDisk(t *testing.T, fault string, clip *recordingtest.Clip) {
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
	gatewaytest.PublishClips(t, url, gatewaytest.Way{}, &recordingtest.Sender{Clip: clip})
	fixture.NextRecordingEvent(t, log, events.RecordingStarted)
	viewer := gatewaytest.View(t, n.URL(), "demo", fixture.CodecNamed(t, "H264"))
	last := fixture.NextFrame(t, viewer).At
	harness.Pause(t, time.Second)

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

	var longest time.Duration
	for end := time.Now(); last.Before(end); {
		at := fixture.NextFrame(t, viewer).At
		longest, last = max(longest, at.Sub(last)), at
	}
	t.Logf("the viewer waited %v for a frame at most; %s, cause %s, %q; another start: %d", longest.Round(time.Millisecond), finalEvent, event.Cause, event.Error, refusal)
	if event.Cause != string(cause) || event.Complete != (fault == "slow") || longest > 180*time.Millisecond {
		t.Errorf("got %+v", event)
	}
	if fault == "full" {
		disk.Free()
	}
	if fault != "read-only" {
		harness.DecodeRecording(t, harness.AwaitRecording(t, n.URL(), "demo", recording.Ready))
	}
}
