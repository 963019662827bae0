package direct

import (
	"math/rand/v2"
	"testing"
	"time"
)

var goodConditions = conditions{uplink: 5_000_000, rtt: 20 * time.Millisecond}

func randomConditions(r *rand.Rand) conditions {
	return conditions{
		uplink: r.Int64N(5_000_000), rtt: time.Duration(r.Float64() * r.Float64() * float64(600*time.Millisecond)),
		loss: r.Float64() * r.Float64() * r.Float64() * 0.2, load: r.Float64(),
	}
}

func TestLimit(t *testing.T) {
	for _, tc := range []struct {
		c    conditions
		want int
	}{
		{conditions{}, 2},
		{conditions{uplink: 1_499_999}, 2},
		{conditions{uplink: 1_500_000}, 3},
		{conditions{uplink: maxBitrate}, 3},
		{conditions{uplink: 2_000_000, load: 0.6}, 3},
		{conditions{uplink: maxBitrate, load: 0.6}, 4},
		{conditions{uplink: maxBitrate, rtt: 151 * time.Millisecond}, 2},
		{conditions{uplink: maxBitrate, loss: 0.04}, 2},
		{conditions{uplink: maxBitrate, rtt: 401 * time.Millisecond}, 1},
		{conditions{uplink: maxBitrate, loss: 0.11, load: 1}, 1},
	} {
		if got := tc.c.limit(); got != tc.want {
			t.Errorf("%+v: got %d, want %d", tc.c, got, tc.want)
		}
	}
}

func TestLimitIsMonotone(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		a, b := randomConditions(r), randomConditions(r)
		better := conditions{max(a.uplink, b.uplink), min(a.rtt, b.rtt), min(a.loss, b.loss), max(a.load, b.load)}
		if got := a.limit(); got < 1 || got > better.limit() || got < a.discounted().limit() || better.limit() > maxLimit {
			t.Fatalf("%+v has limit %d, but %+v has %d", a, got, better, better.limit())
		}
	}
}

func TestDecisionProperties(t *testing.T) {
	voluntary, required := 0, 0
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 3))
		now, size, blocker := time.Unix(1, 0), 2, ""
		d := decision{}.next(now, goodConditions, size, "")
		lastChange := now
		for step := range 500 {
			now = now.Add(time.Duration(r.Int64N(int64(10 * time.Second))))
			sizeBefore := size
			switch r.IntN(20) {
			case 0:
				blocker = reasonRecording
			case 1, 2:
				size = 1 + r.IntN(5)
			case 3, 4, 5, 6:
				blocker = ""
			}
			n := d.next(now, randomConditions(r), size, blocker)
			if n.direct && (blocker != "" || size > n.limit) || n.direct != (n.reason == "") {
				t.Fatalf("seed %d, step %d: got %+v with blocker %q and size %d", seed, step, n, blocker, size)
			}
			switch {
			case n.direct == d.direct:
			case !n.direct && (blocker != "" || size > sizeBefore):
				required, lastChange = required+1, now
			case now.Sub(lastChange) < time.Minute:
				t.Fatalf("seed %d, step %d: a voluntary change %v after the last one", seed, step, now.Sub(lastChange))
			default:
				voluntary, lastChange = voluntary+1, now
			}
			d = n
		}
	}
	if voluntary < 100 || required < 100 {
		t.Errorf("got %d voluntary and %d required changes, want at least 100 of each", voluntary, required)
	}
}

func TestDecisionIgnoresNoiseAtAThreshold(t *testing.T) {
	r := rand.New(rand.NewPCG(4, 5))
	now, changes := time.Unix(1, 0), 0
	d := decision{}.next(now, goodConditions, 3, "")
	for range 1000 {
		now = now.Add(5 * time.Second)
		n := d.next(now, conditions{uplink: 1_350_000 + r.Int64N(300_000)}, 3, "")
		if n.direct != d.direct {
			changes++
		}
		d = n
	}
	if changes != 1 {
		t.Errorf("got %d changes, want 1", changes)
	}
	d = d.next(now, goodConditions, 3, "")
	if !d.direct {
		t.Errorf("got %+v after a clear recovery, want direct", d)
	}
}

func TestTheFirstUplinkNeedsNoMargin(t *testing.T) {
	var d decision
	for _, step := range []struct {
		uplink int64
		limit  int
	}{{0, 2}, {1_800_000, 3}, {1_400_000, 2}, {0, 2}, {1_800_000, 2}, {1_900_000, 3}} {
		d = d.next(time.Now(), conditions{uplink: step.uplink}, 2, "")
		if d.limit != step.limit {
			t.Fatalf("uplink %d: got the limit %d, want %d", step.uplink, d.limit, step.limit)
		}
	}
}
