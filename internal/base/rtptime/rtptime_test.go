package rtptime

import (
	"math"
	"testing"
	"time"
)

const century = 100 * 365 * 24 * time.Hour

func TestTicks(t *testing.T) {
	for _, c := range []struct {
		d                        time.Duration
		rate, truncated, nearest int64
	}{
		{20 * time.Millisecond, 48000, 960, 960},
		{time.Second / 30, 90000, 2999, 3000},
		{62499, 8000, 0, 0},
		{62500, 8000, 0, 1},
		{-time.Second / 30, 90000, -2999, -2999},
		{century + time.Millisecond, 90000, 283824000000090, 283824000000090},
		{2*time.Second - 1, NTPRate, 2<<32 - 5, 2<<32 - 4},
	} {
		if got := Ticks(c.d, c.rate); got != c.truncated {
			t.Errorf("Ticks(%v, %d): got %d, want %d", c.d, c.rate, got, c.truncated)
		}
		if got := NearestTicks(c.d, c.rate); got != c.nearest {
			t.Errorf("NearestTicks(%v, %d): got %d, want %d", c.d, c.rate, got, c.nearest)
		}
	}
}

func TestDuration(t *testing.T) {
	for _, c := range []struct {
		ticks, rate        int64
		truncated, nearest time.Duration
	}{
		{1024, 48000, 21333333, 21333333},
		{6000, 90000, 66666666, 66666667},
		{-6000, 90000, -66666666, -66666666},
		{283824000000090, 90000, century + time.Millisecond, century + time.Millisecond},
		{math.MaxInt64, NTPRate, 1<<31*time.Second - 1, 1 << 31 * time.Second},
	} {
		if got := Duration(c.ticks, c.rate); got != c.truncated {
			t.Errorf("Duration(%d, %d): got %v, want %v", c.ticks, c.rate, got, c.truncated)
		}
		if got := NearestDuration(c.ticks, c.rate); got != c.nearest {
			t.Errorf("NearestDuration(%d, %d): got %v, want %v", c.ticks, c.rate, got, c.nearest)
		}
	}
}

func TestDuration32(t *testing.T) {
	for _, rate := range []uint32{1, 8000, 90000} {
		if got, want := Duration32(uint32(math.MaxUint32), rate), Duration(math.MaxUint32, int64(rate)); got != want {
			t.Errorf("the largest difference at %d Hz: got %v, want %v", rate, got, want)
		}
		if got, want := Duration32(int32(math.MinInt32), rate), Duration(math.MinInt32, int64(rate)); got != want {
			t.Errorf("the smallest difference at %d Hz: got %v, want %v", rate, got, want)
		}
	}
}

func TestNTP(t *testing.T) {
	for at, want := range map[time.Time]uint64{
		time.Date(2026, 1, 1, 0, 0, 0, 500_000_000, time.UTC): 3976214400<<32 | 1<<31,
		time.Date(2036, 2, 7, 6, 28, 17, 0, time.UTC):         1 << 32,
	} {
		if got := NTP(at); got != want {
			t.Errorf("%v: got %#x, want %#x", at, got, want)
		}
	}
}
