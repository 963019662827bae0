package finisher

import (
	"slices"
	"time"
)

// splice orders segments into a track without overlaps. Segments overlap at a change of
// layer, publisher or node, because each starts with a cached keyframe. The later
// segment then takes over at a keyframe. A segment that adds nothing is dropped.
func splice(segments []*segment) (track []*segment) {
	slices.SortStableFunc(segments, byStart)
	for _, next := range segments {
		if len(track) > 0 {
			before := track[len(track)-1]
			before.clampFutureFrames(next.lag)
			complete := before.completeUntil() + next.tolerance()
			if next.last() <= before.last()+next.tolerance() && next.countAfter(complete) <= before.countAfter(complete) {
				continue
			}
			next.from = next.keyframeFor(complete)
		}
		for ; len(track) > 0; track = track[:len(track)-1] {
			before, start := track[len(track)-1], next.first()-next.tolerance()
			if same, ok := before.findSame(next, next.samples[next.from].Time); ok {
				before.to, start = same, next.first()-time.Millisecond
			}
			for before.to > before.from && before.last() >= start && !before.precedes(next) {
				before.to--
			}
			if before.to > before.from {
				break
			}
		}
		track = append(track, next)
	}
	return track
}

// findSame returns the index of the sample with which another node's segment of the same RTP stream
// begins, at about the given time. The nodes' times for it may differ by more than a frame.
func (s *segment) findSame(next *segment, at time.Duration) (index int, ok bool) {
	const maxDifference = 250 * time.Millisecond
	if s.head.Leg == next.head.Leg || s.head.Session != next.head.Session || s.SSRC != next.SSRC {
		return 0, false
	}
	for i := s.to - 1; i >= s.from; i-- {
		if s.wires[i] == next.wires[next.from] {
			return i, (s.samples[i].Time - at).Abs() <= maxDifference
		}
	}
	return 0, false
}

// precedes reports whether the timestamps of next continue those of s, as when an encoder moves to
// another node, and show that all samples of s are earlier ones.
func (s *segment) precedes(next *segment) bool {
	step := s.ticks(int64(int32(next.wires[next.from] - s.wires[s.to-1])))
	gap := next.samples[next.from].Time - s.samples[s.to-1].Time
	return step > 0 && s.last() < next.first() && (step-gap).Abs() <= next.tolerance()
}

// clampFutureFrames moves back frames whose timestamps lie after the time at which they
// were written, because they would hide the frames of the next segment. lag is how far
// the part's clock is behind the node's.
func (s *segment) clampFutureFrames(lag time.Duration) {
	latest := s.Syncs[len(s.Syncs)-1].Wall - lag
	if s.last() < latest+time.Second {
		return
	}
	for i := s.to - 1; i >= s.from && s.samples[i].Time > latest-s.spacing; i-- {
		latest -= s.spacing
		s.samples[i].Time = latest
	}
}

// tolerance returns the largest difference between the times that two segments may give
// the same frame.
func (s *segment) tolerance() time.Duration { return min(s.spacing/2, 20*time.Millisecond) }

// keyframeFor returns the index of the keyframe needed to decode the first frame after
// the given time.
func (s *segment) keyframeFor(after time.Duration) (from int) {
	for i := range s.samples {
		if s.samples[i].Key {
			from = i
		}
		if s.samples[i].Time > after {
			break
		}
	}
	return from
}
