//go:build e2e && linux

package lipsync_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// encoder is a protocol, and the input options that give ffmpeg an inexact clock.
type encoder struct{ name, protocol, options string }

// The timestamps are exact, but the sound card is 0.4 % slow. It loses 80 ms of samples in the 20 s.
func TestE2ERecordedAudioFollowsTimestamps(t *testing.T) {
	for _, audio := range []string{"original", "opus"} {
		t.Run(audio, func(t *testing.T) {
			t.Parallel()
			wantSyncedRecordings(t, audio, 20*time.Second, encoder{"slow-samples", "rtmp", "-re -itsscale 1.004"})
		})
	}
}

// wantSyncedRecordings records a length of each encoder's stream, and checks every mark in it.
// A recording follows the sender reports, as a player does. audio is the value of --record-audio.
func wantSyncedRecordings(t *testing.T, audio string, length time.Duration, encoders ...encoder) {
	t.Helper()
	s := startStudio(t, gatewaytest.Build(t), length+2*time.Minute, 60, "--record-audio", audio)
	var last string
	for _, e := range encoders {
		s.publish(t, e.name, e.protocol, e.options)
		harness.Request(t, 201, "POST", s.node.URL+"/v1/rooms/"+e.name+"/recordings", "{}")
		last = e.name
	}
	viewer := gatewaytest.View(t, s.node.URL, last, fixture.CodecNamed(t, "opus"))
	for range length / (20 * time.Millisecond) {
		fixture.NextFrame(t, viewer)
	}
	var recordings []fixture.RecordingJSON
	for _, e := range encoders {
		recordings = append(recordings, harness.StopRecording(t, s.node.URL, e.name))
	}
	for _, r := range recordings {
		offsets, want := recordingtest.Offsets(t, harness.DecodeRecording(t, r)), int(0.8*length.Seconds())
		earliest, latest := offsets[0], offsets[len(offsets)-1]
		t.Logf("%s: %d beeps, %v to %v after their flashes", r.Room, len(offsets), earliest, latest)
		if len(offsets) < want || max(-earliest, latest) > maxOffset {
			t.Errorf("%s: want at least %d, all within %v", r.Room, want, maxOffset)
		}
	}
}
