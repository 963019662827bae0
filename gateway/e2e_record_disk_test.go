//go:build e2e && long && linux

package gateway_test

import (
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/events"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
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
	n := gatewaytest.Start(t, withRecording, func(c *gateway.Config) {
		if c.RecordDir = disk.Dir; fault == "filling" {
			c.RecordMinFree = gateway.Size(disk.Available() - 2500<<10)
		}
	})
	url, log := recordRoom(t, n.URL(), "demo"), &logReader{node: asNode(n), client: n.Client}
	log.next(t) // the snapshot
	gatewaytest.PublishClips(t, url, gatewaytest.Way{}, &recordingtest.Sender{Clip: clip})
	nextRecordingEvent(t, log, events.RecordingStarted)
	viewer := gatewaytest.View(t, n.URL(), "demo", codecNamed(t, "H264"))
	last := nextFrame(t, viewer).At
	pause(t, time.Second)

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
		stopRecording(t, n.URL(), "demo")
		cause, finalEvent, refusal = recorder.Stopped, events.RecordingReady, http.StatusCreated
	}
	nextRecordingEvent(t, log, events.RecordingStopped)
	event := nextRecordingEvent(t, log, finalEvent)
	request(t, refusal, "POST", n.URL()+"/v1/rooms/demo/recordings", "")

	var longest time.Duration
	for end := time.Now(); last.Before(end); {
		at := nextFrame(t, viewer).At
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
		decodeRecording(t, awaitRecording(t, n.URL(), "demo", recording.Ready))
	}
}
