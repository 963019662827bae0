//go:build e2e && long && linux

package lipsync_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// A clock that is 0.1 % off gains or loses 0.9 s in the 15 minutes.
func TestE2ESoakClockDrift(t *testing.T) {
	wantSyncedRecordings(t, "opus", testwait.Size(20*time.Second, 15*time.Minute),
		encoder{"rtmp-exact", "rtmp", "-re"},
		encoder{"rtmp-fast", "rtmp", "-readrate 1.001"},
		encoder{"srt-slow", "srt", "-readrate 0.999"},
		encoder{"rtmp-slow-samples", "rtmp", "-re -itsscale 1.001"}, // exact timestamps, but a slow sound card
	)
}
