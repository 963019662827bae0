package finisher

import (
	"math"
	"sort"
	"time"
)

// A link that stalls and then delivers its backlog delays the frames and the sender reports alike, so
// at first it looks like a clock that stood still. Only the link makes up for the delay afterwards.

// undoStalls gives the frames and sync points of each backlog the times that they would have
// had without the stall.
func (s *segment) undoStalls() {
	for i := 1; i < len(s.samples); i++ {
		if s.arrivals[i-1] == 0 || min(s.arrivals[i]-s.arrivals[i-1], s.delay(i)-s.delay(i-1)) < minPause {
			continue
		}
		usual := s.leastDelay(max(0, i-maxReorder), i)
		end := s.backlogEnd(i, usual)
		if end == i {
			continue
		}
		s.holdSyncs(s.arrivals[i-1], s.arrivals[end-1])
		for n := i; n < end; n++ {
			s.arrivals[n] = max(s.arrivals[n-1], s.samples[n].Time+usual)
		}
	}
}

// backlogEnd returns the first sample after a late one that has the usual delay again, or the end of a
// segment that is still catching up. It returns late if the delay stays, shrinks as slowly as by
// a wrong clock, or ends with a jump of the timestamps.
func (s *segment) backlogEnd(late int, usual time.Duration) int {
	excess := s.delay(late) - usual
	var regained, required time.Duration
	for i := late + 1; i < len(s.samples); i++ {
		regained, required = s.delay(late)-s.delay(i), time.Duration(strongDrift*float64(s.arrivals[i]-s.arrivals[late]))
		switch {
		case required > excess, s.delay(i-1)-s.delay(i) > excess/2:
			return late
		case excess-regained < minStep/2:
			return i
		}
	}
	if regained >= max(minDrift, required) {
		return len(s.samples)
	}
	return late
}

// holdSyncs continues the last sync point before a backlog through it, and until a timely report has come.
func (s *segment) holdSyncs(from, to time.Duration) {
	first := sort.Search(len(s.Syncs), func(i int) bool { return s.Syncs[i].Wall > from+minPause/2 })
	if first == 0 {
		return
	}
	before := s.Syncs[first-1]
	offset := before.Wall - s.ticks(before.Clock)
	for i := first; i < len(s.Syncs) && s.Syncs[i].Wall < to+reportWindow; i++ {
		sync := &s.Syncs[i]
		if sync.Wall-s.ticks(sync.Clock)-offset >= minStep/2 {
			sync.Clock = int64(math.Round((sync.Wall - offset).Seconds() * float64(s.Track.Rate)))
			sync.Delay, sync.Reported = before.Delay, before.Reported
		} else if sync.Wall > to {
			return
		}
	}
}
