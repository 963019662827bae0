package ingest

import "time"

const (
	// audioTolerance is how far audio may be from its timestamps for good.
	audioTolerance = 15 * time.Millisecond
	// minGap is the least lead of a timestamp that is at once taken for missing audio.
	minGap = 80 * time.Millisecond
	// maxDeviation is for how much audio any other deviation must last before it counts.
	maxDeviation = 600 * time.Millisecond
)

// sampleClock times audio by its samples. Many devices stamp a frame when they send it, with jitter
// or in bursts. Following that would cut the sound, or make a resampler bend its pitch.
type sampleClock struct {
	next   time.Duration // the end of the last frame
	least  time.Duration // of the deviations in a row that have one sign and exceed the tolerance
	lasted time.Duration // the audio of those frames
}

// place returns the time of a frame, whose duration is 0 if it is not known.
func (c *sampleClock) place(stamped, duration time.Duration) time.Duration {
	switch deviation := stamped - c.next; {
	case duration == 0, deviation >= minGap:
		c.next, c.lasted = stamped, 0
	case deviation.Abs() <= audioTolerance:
		c.lasted = 0
	case c.lasted == 0, (deviation > 0) != (c.least > 0):
		c.least, c.lasted = deviation, duration
	default:
		c.lasted += duration
		if deviation.Abs() < c.least.Abs() {
			c.least = deviation
		}
	}
	if c.lasted >= maxDeviation {
		c.next, c.lasted = c.next+c.least, 0
	}
	at := c.next
	c.next += duration
	return at
}
