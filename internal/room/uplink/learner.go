package uplink

import (
	"math"
	"slices"
	"time"
)

const (
	// minReadings is for how many readings in a row the link must be full. A keyframe or a burst
	// of joins fills it briefly at any average rate.
	minReadings = 4
	// maxReadings limits those whose median is the capacity. The first ones are too high,
	// because a queue is filling, and the last may be too low.
	maxReadings = 9
	// learnedShare is the part of the capacity that viewers may take.
	learnedShare = 0.93
	// disprovingShare is the multiple of the capacity that shows that the link has become faster.
	disprovingShare = 1.1
	// doublingTime is when a learned limit has doubled. It rises slowly at first.
	doublingTime = 10 * time.Minute
	forgetAfter  = 30 * time.Minute
)

// learner estimates the capacity of a link from the rate that it carries while it is full.
type learner struct {
	readings []int64 // since the link has been full
	faster   int     // readings in a row that disprove the capacity
	capacity float64 // 0 if unknown
	at       time.Time
}

// observe takes one reading, and reports whether a period of overload has just become long
// enough to learn from.
func (l *learner) observe(rate int64, full bool, now time.Time) (learned bool) {
	if full {
		l.faster = 0
		l.readings = append(l.readings[max(0, len(l.readings)-maxReadings+1):], rate)
		if len(l.readings) >= minReadings {
			l.capacity, l.at = float64(slices.Sorted(slices.Values(l.readings))[(len(l.readings)-1)/2]), now
		}
		return len(l.readings) == minReadings
	}
	l.readings = nil
	if l.faster++; float64(rate) <= disprovingShare*l.capacity {
		l.faster = 0
	}
	if l.faster >= minReadings || now.Sub(l.at) >= forgetAfter {
		l.capacity = 0
	}
	return false
}

// limit returns the rate up to which viewers are admitted, or 0. It rises with age, because a
// link that is kept below its old capacity cannot show that it has a higher one.
func (l *learner) limit(now time.Time) int64 {
	age := float64(min(now.Sub(l.at), forgetAfter)) / float64(doublingTime)
	return int64(learnedShare * l.capacity * math.Exp2(age*age))
}
