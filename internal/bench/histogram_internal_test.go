package bench

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// TestHistogramQuantiles compares with the exact quantiles of several shapes.
func TestHistogramQuantiles(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for name, next := range map[string]func() time.Duration{
		"microseconds": func() time.Duration { return time.Duration(random.IntN(100)) * time.Microsecond },
		"flat":         func() time.Duration { return time.Duration(random.Int64N(int64(time.Second))) },
		"long tail": func() time.Duration {
			return time.Duration(math.Exp(random.NormFloat64()*2) * float64(time.Millisecond))
		},
		"all the same": func() time.Duration { return 12345678 * time.Nanosecond },
	} {
		var h histogram
		var all []time.Duration
		for range 20_000 {
			d := next()
			h.add(d)
			all = append(all, d)
		}
		slices.Sort(all)
		for _, q := range []float64{0, .001, .5, .95, .99, .999, 1} {
			want := all[max(0, int(math.Ceil(q*float64(len(all))))-1)]
			got := h.quantile(q)
			if low, high := want, want+want/100+time.Microsecond; got < low || got > high {
				t.Errorf("%s: quantile %v: got %v, want %v", name, q, got, want)
			}
		}
		if h.quantile(1) != all[len(all)-1] {
			t.Errorf("%s: got maximum %v, want %v", name, h.quantile(1), all[len(all)-1])
		}
		var n uint64
		for i, b := range h.bars() {
			n += b.Packets
			if i > 0 && b.UpTo <= h.bars()[i-1].UpTo {
				t.Errorf("%s: bar %d ends at %v, the previous one at %v", name, i, b.UpTo, h.bars()[i-1].UpTo)
			}
		}
		if n != uint64(len(all)) {
			t.Errorf("%s: the bars hold %d of %d", name, n, len(all))
		}
	}
}

func TestHistogramBounds(t *testing.T) {
	var h histogram
	if h.quantile(.5) != 0 || h.bars() != nil || h.quantiles() != nil || h.latencies() != nil {
		t.Error("got values from an empty histogram")
	}
	h.add(-time.Second)
	h.add(math.MaxInt64)
	if h.quantile(.5) != time.Microsecond || h.quantile(1) != math.MaxInt64 {
		t.Errorf("got %v and %v", h.quantile(.5), h.quantile(1))
	}
	// Buckets are contiguous, and none is wider than 1 % of its values.
	var next int64
	for _, b := range h.counts.Distribution() {
		if b.From != next || b.To < b.From || b.To > b.From && b.To+1-b.From > b.From/100 {
			t.Fatalf("got a bucket from %d to %d µs after one that ends before %d", b.From, b.To, next)
		}
		next = b.To + 1
	}
}

func TestBarLimits(t *testing.T) {
	var got []time.Duration
	for i := range 7 {
		got = append(got, barLimit(i))
	}
	const us = time.Microsecond
	if want := []time.Duration{50 * us, 100 * us, 200 * us, 500 * us, 1000 * us, 2000 * us, 5000 * us}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
