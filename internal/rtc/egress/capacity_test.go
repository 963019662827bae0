package egress

import (
	"math"
	"testing"
	"time"
)

func TestCapacityMeter(t *testing.T) {
	const size, rate = 1200, 2e6
	const spacing = time.Duration(8 * size / rate * float64(time.Second))
	var m capacityMeter
	seq, now := uint16(100), time.Second
	// report covers seven packets. A stall delays the last one.
	report := func(sendGap, stall time.Duration) {
		for i := range time.Duration(7) {
			seq++
			m.add(seq, now+i*sendGap, now+i*spacing+i/6*stall, size)
		}
		now += time.Second
		m.endReport(now)
	}
	for _, step := range []struct {
		name           string
		sendGap, stall time.Duration
		reports        int
		want           float64
	}{
		{"packets sent apart", spacing, 0, 3, 0},
		{"packets sent together", 0, 0, 2, rate},
		{"a stall", 0, 300 * time.Millisecond, 1, rate},
		{"no new sample", spacing, 0, 9, rate},
		{"an old measurement", spacing, 0, 2, 0},
	} {
		for range step.reports {
			report(step.sendGap, step.stall)
		}
		if got := m.rate(); math.Abs(got-step.want) > rate/1000 {
			t.Errorf("after %s: got %.0f bit/s, want %.0f", step.name, got, step.want)
		}
	}
}
