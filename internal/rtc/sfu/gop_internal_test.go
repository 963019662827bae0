package sfu

import (
	"testing"
	"time"
)

// ffmpeg sends its first half second at once, so its second keyframe arrives early.
func TestNextKeyframeFollowsTimestamps(t *testing.T) {
	const clockRate, interval = 90000, 4 * time.Second
	var track Track
	start := time.Now()
	track.gop.onKeyframe(start, 1<<32-clockRate, clockRate)
	if at, ok := track.NextKeyframe(); ok {
		t.Errorf("got a prediction of %v from one keyframe, want none", at)
	}
	second := start.Add(interval - time.Second/2)
	track.gop.onKeyframe(second, 3*clockRate, clockRate)
	if at, ok := track.NextKeyframe(); !ok || at.Sub(second) != interval {
		t.Errorf("got the next keyframe %v after the second, want %v", at.Sub(second), interval)
	}
}
