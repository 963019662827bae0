package workers

import (
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/gateway/internal/node/load"
)

// expectHold asks for cores for the job of a room, or for a reservation if room is empty.
func expectHold(t *testing.T, c *capacity, room string, cores float64, want bool) (release func()) {
	t.Helper()
	release, err := c.hold(claim{key: jobKey{room: room}, cost: encoder.Cost{Cores: cores}})
	if err == nil != want || err != nil && !errors.Is(err, ErrNoCapacity) {
		t.Fatalf("%g cores for %q: got %v, want granted = %v", cores, room, err, want)
	}
	return release
}

func TestMeasuredCapacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status := load.Status{Cores: 4, CPU: 0.25} // 2 cores are left for jobs
		c := &capacity{load: func() load.Status { return status }}
		release := expectHold(t, c, "a", 1, true)
		expectHold(t, c, "", 0.5, true)
		expectHold(t, c, "b", 0.6, false) // although nothing has been measured yet
		if cores, pixels := c.free(encoder.Speed{Encode: 100}); cores != 0.5 || pixels != 50 {
			t.Errorf("got %g cores and %g pixels/s, want 0.5 and 50", cores, pixels)
		}
		time.Sleep(settleTime)
		expectHold(t, c, "b", 0.6, false) // a paused job keeps its share

		status.CPU, status.Children = 0.7, 0.45 // the jobs take 1.8 cores, not 1.5
		expectHold(t, c, "b", 0.3, false)
		expectHold(t, c, "b", 0.15, true)
		expectHold(t, c, "c", 0.15, false)

		release()
		status.CPU, status.Children = 0.4, 0.15
		expectHold(t, c, "c", 1, true)
	})
}

func TestReplacementNeedsOnlyTheDifference(t *testing.T) {
	status := load.Status{Cores: 4}
	c := &capacity{load: func() load.Status { return status }}
	old := expectHold(t, c, "a", 2, true)
	expectHold(t, c, "a", 3.1, false)
	expectHold(t, c, "a", 2.9, true)
	expectHold(t, c, "a", 0.1, false) // a third
	old()
	status.Closed[load.Viewer] = true
	expectHold(t, c, "b", 0.01, false)
	expectHold(t, c, "a", 1, true) // shedding a rung
}

func TestSlotsOverrideTheMeasurement(t *testing.T) {
	status := load.Status{Cores: 1}
	c := &capacity{slots: 2, load: func() load.Status { return status }}
	expectHold(t, c, "a", 5, true)
	expectHold(t, c, "", 5, true)
	if cores, _ := c.free(encoder.Speed{}); cores <= 0 {
		t.Error("a free slot is not reported")
	}
	release := expectHold(t, c, "b", 5, true)
	expectHold(t, c, "c", 0.1, false)
	if cores, _ := c.free(encoder.Speed{}); cores != 0 {
		t.Errorf("got %g free cores without a slot", cores)
	}
	expectHold(t, c, "b", 6, true)()
	release()
	status.Closed[load.Viewer] = true
	expectHold(t, c, "c", 0.1, false)
}

func TestHardwareEncoderLimitsJobs(t *testing.T) {
	c := &capacity{load: func() load.Status { return load.Status{Cores: 64} }}
	for i, room := range []string{"a", "b", "c"} {
		if _, err := c.hold(claim{key: jobKey{room: room}, cost: encoder.Cost{Cores: 0.1, Device: 0.3}}); err == nil != (i < 2) {
			t.Errorf("job %d: got %v", i, err)
		}
	}
	if _, pixels := c.free(encoder.Speed{Encode: 1000, Device: 100}); math.Abs(pixels-15) > 1e-9 {
		t.Errorf("got %g pixels/s, want 15", pixels)
	}
}
