package adapt

import (
	"testing"
	"time"
)

// firstProbe returns when a viewer on the middle rung is first probed, if every report has the given
// hint of capacity and shows no queue.
func firstProbe(t *testing.T, capacity int64, age time.Duration) time.Duration {
	t.Helper()
	var c Controller
	c.Step(&Input{Ladder: rungs, Start: Start{Rung: rungs[1], Estimate: 700_000}})
	for now := time.Duration(0); now < time.Minute; now += 100 * time.Millisecond {
		in := Input{Now: now, Ladder: rungs, Transport: Transport{Capacity: capacity, CapacityAge: age}}
		in.Transport.All.Add(now, now, 6250)
		if c.Step(&in).Probe != (Probe{}) {
			return now
		}
	}
	t.Fatal("got no probe in a minute")
	return 0
}

func TestProbesWaitWhileTheLinkIsSeenToBeSlow(t *testing.T) {
	for name, c := range map[string]struct {
		capacity  int64
		age, want time.Duration
	}{
		"too slow for the next rung": {700_000, 0, maxHintHold},
		"fast enough":                {3_000_000, 0, minHold},
		"not measured recently":      {700_000, 2 * time.Second, minHold},
		"unknown":                    {0, 0, minHold},
	} {
		if got := firstProbe(t, c.capacity, c.age); got != c.want {
			t.Errorf("%s: got the first probe after %v, want %v", name, got, c.want)
		}
	}
}
