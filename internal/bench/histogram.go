package bench

import (
	"math"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

const (
	maxMicroseconds   = 1<<36 - 1 // nineteen hours
	significantDigits = 2         // the error of a quantile is below 1 %
)

// histogram counts durations in constant memory. The zero value is empty.
type histogram struct {
	counts *hdrhistogram.Histogram // in microseconds; nil if empty
	max    time.Duration           // exact, unlike counts.Max
}

// add counts one duration. A negative duration, caused by a clock step, counts as zero.
func (h *histogram) add(d time.Duration) {
	if h.counts == nil {
		h.counts = hdrhistogram.New(1, maxMicroseconds, significantDigits)
	}
	_ = h.counts.RecordValue(min(max(d.Microseconds(), 0), maxMicroseconds)) // fails only out of range
	h.max = max(h.max, d)
}

// upperLimit returns an upper limit for the durations in the bucket whose highest value
// is us microseconds.
func (h *histogram) upperLimit(us int64) time.Duration {
	return min(time.Duration(us+1)*time.Microsecond, h.max)
}

// quantile returns the q-quantile, or 0 if h is empty. For q = 1 it returns the exact
// maximum.
func (h *histogram) quantile(q float64) time.Duration {
	if h.counts == nil {
		return 0
	}
	// Round the rank up: ValueAtPercentile rounds to the nearest, which understates
	// the high quantiles of a small sample.
	n := float64(h.counts.TotalCount())
	rank := max(1, math.Ceil(q*n))
	if rank >= n {
		return h.max
	}
	return h.upperLimit(h.counts.ValueAtPercentile(100 * rank / n))
}

// bars merges the buckets into bars with round limits, from the first non-empty bar to
// the last.
func (h *histogram) bars() []Bar {
	if h.counts == nil {
		return nil
	}
	var bars []Bar
	step := 0
	for _, bucket := range h.counts.Distribution() {
		if bucket.Count == 0 {
			continue
		}
		for barLimit(step) < h.upperLimit(bucket.To) {
			step++
			if len(bars) > 0 {
				bars = append(bars, Bar{UpTo: ms(barLimit(step))})
			}
		}
		if len(bars) == 0 {
			bars = append(bars, Bar{UpTo: ms(barLimit(step))})
		}
		bars[len(bars)-1].Packets += uint64(bucket.Count)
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
