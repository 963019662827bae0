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
	// probeStep is how much a limit ages with each reading of a probe.
	probeStep = 3 * time.Minute
	// probeAfter is for how long the link must not have been full. It bridges keyframes.
	probeAfter = 5 * time.Second
)

// learner estimates the capacity of a link from the rate that it carries while it is full.
type learner struct {
	readings []int64 // since the link has been full
	faster   int     // readings in a row that disprove the capacity
	capacity float64 // 0 if unknown
	at       time.Time
	fullAt   time.Time
	probed   time.Duration // added to the age; 0 unless a probe is running
}

// observe takes one reading, and reports whether a period of overload has just become long
// enough to learn from.
func (l *learner) observe(rate int64, full bool, now time.Time) (learned bool) {
	if full {
		l.faster, l.probed, l.fullAt = 0, 0, now
		l.readings = append(l.readings[max(0, len(l.readings)-maxReadings+1):], rate)
		if len(l.readings) >= minReadings {
			l.capacity, l.at = float64(slices.Sorted(slices.Values(l.readings))[(len(l.readings)-1)/2]), now
		}
		return len(l.readings) == minReadings
	}
	l.readings = nil
	l.faster++
	if float64(rate) <= disprovingShare*l.capacity {
		l.faster = 0
	}
	if l.faster >= minReadings || l.age(now) >= forgetAfter {
		l.capacity, l.probed = 0, 0
	}
	return false
}

// probe precedes each reading. Slow receivers or a stall can look like a full link, so a limit
// that has been reached ages within seconds, until it is forgotten or the link is full again.
func (l *learner) probe(reached bool, now time.Time) {
	if l.probed > 0 || reached && now.Sub(l.fullAt) >= probeAfter {
		l.probed += probeStep
	}
}

func (l *learner) age(now time.Time) time.Duration { return now.Add(l.probed).Sub(l.at) }

// limit returns the rate up to which viewers are admitted, or 0. It rises with age, because a
// link that is kept below its old capacity cannot show that it has a higher one.
func (l *learner) limit(now time.Time) int64 {
	age := float64(min(l.age(now), forgetAfter)) / float64(doublingTime)
	return int64(learnedShare * l.capacity * math.Exp2(age*age))
}
