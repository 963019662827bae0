package remote

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestCameraReturnsToTCP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c transportChoice
		for i, step := range []struct {
			wantUDP, isSilent bool
			lasts             time.Duration
		}{
			{false, true, 0}, {true, false, time.Minute}, {true, false, minUDPTime}, // TCP was silent once
			{false, true, 0}, {true, false, minUDPTime - time.Second}, {true, false, minUDPTime + time.Second}, // and again
			{false, false, 0}, {false, true, 0}, {true, true, 0}, {false, false, 0}, // the camera is silent either way
		} {
			if got := c.prefersUDP(); got != step.wantUDP {
				t.Fatalf("connection %d: got UDP = %t", i, got)
			}
			time.Sleep(step.lasts)
			c.record(step.wantUDP, step.isSilent)
		}
	})
}
