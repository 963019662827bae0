//go:build e2e

package adapt_test

import (
	"slices"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// afterFailedIncrease runs a test after a budget has raised a tile to the middle layer, and the
// link has then fallen to kbps. At 1600 kbit/s it carries a high layer and three low ones.
func afterFailedIncrease(t *testing.T, kbps int, test func(*participant)) {
	t.Helper()
	forSeeds(t, func(t *testing.T, seed uint64) {
		t.Helper()
		// A start that has to search for the link's rate can include a failed increase of its own.
		cfg := sfu.SubscriptionConfig{Budget: "key", Resume: sfu.Resume{Limited: true, RID: "l", Estimate: 1_600_000}}
		simulateCallWith(t, seed, cfg, constrained(1600), []int{1, 0, 0, 0}, func(p *participant) {
			p.awaitLayers(constrained(1600), func(l []int) bool { return slices.Equal(l, []int{high, low, low, low}) })
			p.awaitLayers(constrained(1950), func(l []int) bool { return slices.Contains(l[1:], middle) })
			p.awaitLayers(constrained(kbps), func(l []int) bool { return slices.Max(l[1:]) == low || l[0] != high })
			test(p)
		})
	})
}

// awaitLayers switches to link and waits until the tiles' layers satisfy a condition.
func (p *participant) awaitLayers(link gatewaytest.Impairment, reached func(layers []int) bool) {
	p.Helper()
	p.link.Set(link)
	for seconds := 1; ; seconds++ {
		switch layers := p.watch(second).layers; {
		case !slices.Contains(layers, paused) && reached(layers):
			return
		case seconds == 15:
			p.Fatalf("%d bit/s: got the layers %v after %d s", link.Rate, layers, seconds)
		}
	}
}

func TestBudgetUsesWiderLinkAfterFailedIncrease(t *testing.T) {
	afterFailedIncrease(t, 1600, func(p *participant) {
		p.link.Set(constrained(8000))
		p.settles("wide", 7*second, high, high, high, high)
	})
}

func TestBudgetRegainsEarlierLayersAfterFailedIncrease(t *testing.T) {
	afterFailedIncrease(t, 1200, func(p *participant) {
		p.awaitLayers(constrained(1950), func(l []int) bool { return l[0] == high })
	})
}

// The probes show the same capacity as before the failure, so they prove nothing new.
func TestBudgetWaitsBeforeRepeatingFailedIncrease(t *testing.T) {
	afterFailedIncrease(t, 1600, func(p *participant) {
		p.watch(2 * second)
		p.link.Set(constrained(1950))
		for range 5 {
			if got := p.watch(5 * second).layers; got[0] == high && slices.Max(got[1:]) > low {
				p.Fatalf("got the layers %v again", got)
			}
		}
		p.awaitLayers(constrained(1950), func(l []int) bool { return l[0] == high && slices.Contains(l, middle) })
	})
}
