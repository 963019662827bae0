package playout

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
)

// After a correction of the clock, the jitter of later sender reports must not cause a second gap.
func TestPacerCorrectsTheClockOnce(t *testing.T) {
	const jitter = 5 * time.Millisecond
	for step := MaxAudioDrift + time.Millisecond; step < 100*time.Millisecond; step += time.Millisecond {
		track, written := OpusTrack(), 0
		pacer := NewAudioPacer(idleGrace, track, func(*frames.Track, AudioFrame) { written++ }, func(time.Duration) {})
		var now time.Duration
		for _, early := range []time.Duration{0, step, step + jitter} {
			written = 0
			for range 50 {
				pacer.Push(track, AudioFrame{At: now - early, Data: Silence(track).Data}, now, now)
				now += SilenceDuration
			}
		}
		if written != 50 {
			t.Errorf("after a step of %v, got %d of 50 frames", step, written)
		}
	}
}
