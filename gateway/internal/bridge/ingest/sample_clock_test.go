package ingest

import (
	"testing"
	"time"
)

func TestSampleClock(t *testing.T) {
	const length, count = 64 * time.Millisecond, 200
	for name, c := range map[string]struct {
		stamp func(n time.Duration) time.Duration
		steps int // the most frames that do not continue the one before
	}{
		"jitter":      {func(n time.Duration) time.Duration { return n*length + ((n+1)%3-1)*28*time.Millisecond }, 0},
		"bursts":      {func(n time.Duration) time.Duration { return n / 4 * 4 * length }, 0},
		"a loss":      {func(n time.Duration) time.Duration { return (n + n/150) * length }, 1},
		"a pause":     {func(n time.Duration) time.Duration { return (n + n/count*10) * length }, 1},
		"a step back": {func(n time.Duration) time.Duration { return (n - n/150*5) * length }, 1},
		"drift":       {func(n time.Duration) time.Duration { return n * length * 101 / 100 }, 8},
	} {
		var clock sampleClock
		steps, last := 0, origin-length
		for n := range time.Duration(count + 1) {
			at := clock.place(origin+c.stamp(n), length)
			if at != last+length {
				steps++
			}
			last = at
		}
		if off := last - origin - c.stamp(count); steps > c.steps || off.Abs() > 2*audioTolerance {
			t.Errorf("%s: got %d steps and an end that is off by %v, want at most %d steps", name, steps, off, c.steps)
		}
	}
}
