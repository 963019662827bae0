package rollup

import (
	"cmp"
	"math/bits"
	"slices"
)

const (
	minutesPerDay = 24 * 60
	secondsPerDay = 60 * minutesPerDay
)

// A step is a change in the number of viewers, at a second of a UTC day.
type step struct{ second, change int32 }

// A curve is the number of viewers at each second of a day. Peaks cannot be added, but curves can.
// A session adds at most two steps, however long it lasts.
type curve struct {
	day  int64 // its first minute
	peak int64
	// steps is encoded. If it is empty, only the peak is known. Each step is a varint: the seconds
	// since the previous step, times four, plus one of the codes below.
	steps []byte
}

const (
	stepUpOne = iota
	stepDownOne
	stepUp   // followed by the amount
	stepDown // followed by the amount
)

// decodeSteps appends the encoded steps to dst. It stops at the first one that is malformed.
func decodeSteps(dst []step, encoded []byte) []step {
	dst = slices.Grow(dst, len(encoded))
	second := int64(0)
	for i := 0; i < len(encoded); {
		// Queries spend most of their time here. Nearly all steps are of one viewer and have one
		// or two bytes, in an order that a branch predictor cannot learn.
		v := int64(encoded[i])
		more, next := v>>7, int64(encoded[min(i+1, len(encoded)-1)])
		next &= -more
		change := int64(1)
		if v&stepUp == 0 && next < 0x80 {
			v, i = v&0x7f|next<<7, i+1+int(more)
		} else {
			d := decoder{data: encoded[i:]}
			v = d.int()
			if v&stepUp != 0 {
				change = d.int()
			}
			i = len(encoded) - len(d.data)
			if d.err != nil {
				break
			}
		}
		second += v >> 2
		if second > secondsPerDay {
			break
		}
		dst = append(dst, step{int32(second), int32(change * (1 - 2*(v&stepDownOne)))})
	}
	return dst
}

// encodeSteps encodes steps that are in order.
func encodeSteps(steps []step) []byte {
	b := make([]byte, 0, 2*len(steps))
	previous := int32(0)
	for _, s := range steps {
		gap := int64(s.second-previous) << 2
		previous = s.second
		switch {
		case s.change == 1:
			b = appendInt(b, gap+stepUpOne)
		case s.change == -1:
			b = appendInt(b, gap+stepDownOne)
		case s.change > 0:
			b = appendInt(appendInt(b, gap+stepUp), int64(s.change))
		default:
			b = appendInt(appendInt(b, gap+stepDown), -int64(s.change))
		}
	}
	return b
}

// A stepSorter is the working memory of a counting sort. Its arrays are zero between calls.
type stepSorter struct {
	changes [secondsPerDay + 1]int32
	seconds [secondsPerDay>>6 + 1]uint64  // a bit for each element of changes that is in use
	words   [secondsPerDay>>12 + 1]uint64 // a bit for each element of seconds that is in use

	// peakOfSum reuses these.
	decoded []step
	days    []dayBound
}

// A dayBound is the sum of the peaks of a day's curves.
type dayBound struct{ day, bound, curves int64 }

// sort orders steps in place, leaves at most one for each second, and returns them with their peak.
func (s *stepSorter) sort(steps []step) (sorted []step, peak int64) {
	for _, st := range steps {
		s.changes[st.second] += st.change
		s.seconds[st.second>>6] |= 1 << (st.second & 63)
		s.words[st.second>>12] |= 1 << (st.second >> 6 & 63)
	}
	sorted = steps[:0]
	viewers := int64(0)
	for i, words := range &s.words {
		for s.words[i] = 0; words != 0; words &= words - 1 {
			word := i<<6 + bits.TrailingZeros64(words)
			seconds := s.seconds[word]
			for s.seconds[word] = 0; seconds != 0; seconds &= seconds - 1 {
				second := word<<6 + bits.TrailingZeros64(seconds)
				if change := s.changes[second]; change != 0 {
					s.changes[second] = 0
					sorted = append(sorted, step{int32(second), change})
					viewers += int64(change)
					peak = max(peak, viewers)
				}
			}
		}
	}
	return sorted, peak
}

// peakOfSum returns the peak of the sum of curves. If exact is false, it is an upper bound.
func (s *stepSorter) peakOfSum(curves []curve) (peak int64, exact bool) {
	days, i := s.days[:0], 0
	for _, c := range curves {
		// Each origin lists its days in the same order, so the next entry is usually the one.
		i++
		if i >= len(days) || days[i].day != c.day {
			i = slices.IndexFunc(days, func(d dayBound) bool { return d.day == c.day })
			if i < 0 {
				i, days = len(days), append(days, dayBound{day: c.day})
			}
		}
		days[i].bound += c.peak
		days[i].curves++
	}
	s.days = days
	// Only the days whose bound exceeds the best peak so far need to be decoded.
	slices.SortFunc(days, func(a, b dayBound) int { return cmp.Compare(b.bound, a.bound) })
	exact = true
	for _, d := range days {
		if d.bound <= peak {
			break
		}
		if d.curves == 1 {
			return d.bound, true
		}
		unplaced := int64(0)
		s.decoded = s.decoded[:0]
		for _, c := range curves {
			if c.day != d.day {
				continue
			}
			s.decoded = decodeSteps(s.decoded, c.steps)
			if len(c.steps) == 0 {
				unplaced += c.peak
			}
		}
		if _, placed := s.sort(s.decoded); placed+unplaced > peak {
			peak, exact = placed+unplaced, unplaced == 0
		}
	}
	return peak, exact
}
