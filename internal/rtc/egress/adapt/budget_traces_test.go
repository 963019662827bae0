//go:build e2e && long && !race

package adapt_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// The race detector would make these simulations take very long.

func TestBudgetHasNoFalseAlarm(t *testing.T) {
	for name, link := range map[string]gatewaytest.Impairment{
		"10 % loss":   {Delay: 25 * ms, Loss: 0.1},
		"jitter":      {Delay: 45 * ms, Jitter: 20 * ms},
		"just enough": constrained(4800),
	} {
		t.Run(name, func(t *testing.T) {
			simulateCall(t, 1, "key", constrained(0), []int{1, 0, 0, 0}, func(p *participant) {
				p.watch(3 * second)
				p.link.Set(link)
				if got := p.watch(time.Minute); got.changes > 0 {
					p.Errorf("got %d changes, and the layers %v", got.changes, got.layers)
				}
			})
		})
	}
}

// TestBudgetAgainstSeparateSessions compares what the speaker's tile shows with and without a
// budget, in a call of nine over the same links.
func TestBudgetAgainstSeparateSessions(t *testing.T) {
	var quality [2]float64
	var dropped [2]uint64
	const seeds = 4
	for seed := range uint64(seeds) {
		for i, key := range []string{"", "key"} {
			simulateCall(t, seed, key, constrained(2600+300*int(seed)), []int{1, 0, 0, 0, 0, 0, 0, 0, 0}, func(p *participant) {
				p.watch(10 * second)
				got := p.watch(40 * second)
				p.Logf("budget %q: layers %v, %d changes, %d drops, freeze %v", key, got.layers, got.changes, got.dropped, got.freeze)
				quality[i], dropped[i] = quality[i]+got.first.Quality()/seeds, dropped[i]+got.dropped
			})
		}
	}
	t.Logf("the speaker's mean layer (1 to 3) is %.2f with a budget and %.2f without; %d and %d packets were dropped", quality[1], quality[0], dropped[1], dropped[0])
	if quality[1] < 2.9 || dropped[1] > dropped[0] {
		t.Error("want at least 2.9, and no more drops")
	}
}
