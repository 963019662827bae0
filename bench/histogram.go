package bench

import (
	"math"
	"math/bits"
	"time"
)

// Values below 2^fineBits microseconds have a bucket each. Above that, every power of
// two is divided into 2^fineBits buckets, so the error of a quantile is below 1 %.
const (
	fineBits = 7
	topBits  = 36 // nineteen hours
	buckets  = (topBits - fineBits + 1) << fineBits
)

// histogram counts durations in constant memory.
type histogram struct {
	counts   [buckets]uint64
	n        uint64
	max, sum time.Duration
}

// add counts one duration. A negative duration, caused by a clock step, counts as zero.
func (h *histogram) add(d time.Duration) {
	d = max(d, 0)
	h.counts[bucketOf(uint64(d/time.Microsecond))]++
	h.n++
	h.sum += d
	h.max = max(h.max, d)
}

func bucketOf(us uint64) int {
	us = min(us, 1<<topBits-1)
	if us < 1<<fineBits {
		return int(us)
	}
	shift := bits.Len64(us) - 1 - fineBits
	return shift<<fineBits + int(us>>shift)
}

// bucketTop returns the exclusive upper limit of bucket i.
func bucketTop(i int) time.Duration {
	if i < 1<<fineBits {
		return time.Duration(i+1) * time.Microsecond
	}
	shift := i>>fineBits - 1
	return time.Duration((i&(1<<fineBits-1)|1<<fineBits)+1) << shift * time.Microsecond
}

// quantile returns the q-quantile, or 0 if h is empty. For q = 1 it returns the exact
// maximum.
func (h *histogram) quantile(q float64) time.Duration {
	if h.n == 0 {
		return 0
	}
	rank := max(1, uint64(math.Ceil(q*float64(h.n))))
	if rank >= h.n {
		return h.max
	}
	var seen uint64
	for i, c := range h.counts {
		if seen += c; seen >= rank {
			return min(bucketTop(i), h.max)
		}
	}
	return h.max
}

// bars merges the buckets into bars with round limits, from the first non-empty bar to
// the last.
func (h *histogram) bars() []Bar {
	var bars []Bar
	step := 0
	for i, c := range h.counts {
		if c == 0 {
			continue
		}
		for barLimit(step) < min(bucketTop(i), h.max) {
			if step++; len(bars) > 0 {
				bars = append(bars, Bar{UpTo: ms(barLimit(step))})
			}
		}
		if len(bars) == 0 {
			bars = append(bars, Bar{UpTo: ms(barLimit(step))})
		}
		bars[len(bars)-1].Packets += c
	}
	return bars
}

// barLimit returns an element of the series 50 µs, 100 µs, 200 µs, 500 µs, 1 ms and
// so on.
func barLimit(step int) time.Duration {
	limit := 50 * time.Microsecond
	for i := range step {
		limit *= 2
		if i%3 == 2 {
			limit += limit / 4
		}
	}
	return limit
}
