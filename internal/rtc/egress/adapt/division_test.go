package adapt

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// divided returns a budget of the given rate with one member for each ladder of rates.
func divided(rate, audio int64, priorities []int, ladders ...[]int64) *Budget {
	b := new(Budget)
	b.setKnown(rate, 0, true)
	b.audio = audio
	for i, rates := range ladders {
		m := b.Join()
		m.priority, m.estimator.total.packets, m.choice = priorities[i], 1, Choice{Limited: true}
		for j, r := range rates {
			m.ladder = append(m.ladder, Rung{ID: uint64(j + 1), Rate: r})
		}
	}
	b.divide(0, limit{})
	return b
}

func ratesOf(b *Budget) (rates []int64) {
	for _, m := range b.members {
		rates = append(rates, m.rate())
	}
	return rates
}

func TestDivision(t *testing.T) {
	camera := []int64{1000, 300, 100}
	for name, c := range map[string]struct {
		rate, audio int64
		priorities  []int
		want        []int64
	}{
		"plenty":                       {9000, 0, []int{0, 0, 0, 0}, []int64{1000, 1000, 1000, 1000}},
		"evenly":                       {1500, 0, []int{0, 0, 0, 0}, []int64{300, 300, 300, 300}},
		"the speaker first":            {1500, 0, []int{0, 1, 0, 0}, []int64{100, 1000, 100, 100}},
		"audio before the speaker":     {1500, 800, []int{0, 1, 0, 0}, []int64{100, 300, 100, 100}},
		"the screen before a speaker":  {1700, 0, []int{0, 1, 2, 0}, []int64{100, 300, 1000, 100}},
		"the lowest priority pauses":   {350, 0, []int{0, 1, 2, 3}, []int64{0, 100, 100, 100}},
		"nothing but audio":            {200, 150, []int{0, 1, 2, 3}, []int64{0, 0, 0, 0}},
		"half is kept for the others":  {1200, 0, []int{1, 0, 0, 0}, []int64{300, 300, 300, 100}},
		"but they need not get it all": {800, 0, []int{1, 0, 0, 0, 0, 0, 0}, []int64{300, 100, 100, 100, 100, 0, 0}},
	} {
		b := divided(c.rate, c.audio, c.priorities, slices.Repeat([][]int64{camera}, len(c.priorities))...)
		if got := ratesOf(b); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// Any division fits the link, respects the priorities of equal ladders, and stays as it is
// when it is repeated.
func TestDivisionProperties(t *testing.T) {
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		lowest := 50 + rng.Int64N(200)
		shapes := [][]int64{{9 * lowest, 3 * lowest, lowest}, {500 + rng.Int64N(2000)}, {}}
		var ladders [][]int64
		var priorities []int
		for range 1 + rng.IntN(12) {
			ladders, priorities = append(ladders, shapes[rng.IntN(len(shapes))]), append(priorities, rng.IntN(3))
		}
		rate, audio := 1+rng.Int64N(8000), rng.Int64N(300)
		b := divided(rate, audio, priorities, ladders...)
		rates := ratesOf(b)
		if sending, _ := b.videoRates(); sending > max(0, rate-audio) {
			t.Fatalf("seed %d: %v exceeds %d less %d of audio", seed, rates, rate, audio)
		}
		for i := range rates {
			for j := range rates {
				if slices.Equal(ladders[i], ladders[j]) && priorities[i] > priorities[j] && rates[i] < rates[j] {
					t.Fatalf("seed %d: got %v for the priorities %v", seed, rates, priorities)
				}
			}
		}
		b.divide(0, limit{})
		if !slices.Equal(ratesOf(b), rates) {
			t.Fatalf("seed %d: %v became %v", seed, rates, ratesOf(b))
		}
	}
}
