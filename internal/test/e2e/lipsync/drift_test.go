//go:build e2e && long && linux

package lipsync_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// A clock that is 0.1 % off gains or loses 0.9 s in the 15 minutes.
func TestE2EClockDrift(t *testing.T) {
	length := time.Duration(testwait.Size(2, 90)) * window
	s := startStudio(t, length+3*time.Minute)
	pages := map[string]*gatewaytest.Page{}
	for _, tt := range []struct{ name, protocol, options string }{
		{"rtmp-exact", "rtmp", "-re"},
		{"rtmp-fast", "rtmp", "-readrate 1.001"},
		{"srt-slow", "srt", "-readrate 0.999"},
		{"rtmp-slow-samples", "rtmp", "-re -itsscale 1.001"}, // exact timestamps, but a slow sound card
	} {
		pages[tt.name] = s.play(t, tt.name, tt.protocol, tt.options)
	}
	from := time.Now().Add(settleTime)
	harness.Pause(t, settleTime+length)
	for name, page := range pages {
		wantSync(t, name, page, from, length)
	}
}
