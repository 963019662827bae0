//go:build e2e && long

package adapt_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

func TestBudgetSharesEvenly(t *testing.T) {
	forSeeds(t, func(t *testing.T, seed uint64) {
		t.Helper()
		simulateCall(t, seed, "key", constrained(1900), []int{0, 0, 0, 0}, func(p *participant) {
			p.settles("four", 10*second, middle, middle, middle, middle)
			for _, v := range slices.Backward(p.tiles[1:]) {
				v.Close()
				script.awaitTurn()
			}
			p.settles("three have left", 3*second, high, paused, paused, paused)
		})
	})
}

// A new session, and one that changes its publication, start within the budget.
func TestBudgetAdmitsNewVideo(t *testing.T) {
	forSeeds(t, func(t *testing.T, seed uint64) {
		t.Helper()
		link := constrained(1500)
		simulateCall(t, seed, "key", link, []int{1, 0}, func(p *participant) {
			p.watch(12 * second)
			p.open("p0", sfu.SubscriptionConfig{Budget: "key"}, link)
			p.steer(1, func(s *sfu.Steering) { s.Publication = "p0" })
			if got := p.watch(2 * second); got.dropped > 0 || got.first.Freeze() > 300*ms || !matches(got.layers, []int{high, lower, lower}) {
				p.Errorf("got the layers %v, %d drops, and a freeze of %v for the speaker", got.layers, got.dropped, got.first.Freeze())
			}
		})
	})
}

func TestBudgetPausesTheLowestPriority(t *testing.T) {
	forSeeds(t, func(t *testing.T, seed uint64) {
		t.Helper()
		simulateCall(t, seed, "key", constrained(420), []int{2, 0, 1}, func(p *participant) {
			p.settles("two fit", 10*second, low, paused, low)
			p.steer(0, func(s *sfu.Steering) { s.NoVideo = true })
			p.settles("the first is parked", 1500*ms, paused, low, low)
			if p.tiles[0].reception().Paused || p.tiles[0].Diagnose(time.Now()) != "" {
				p.Errorf("a parked tile has %+v and the cause %q", p.tiles[0].reception(), p.tiles[0].Diagnose(time.Now()))
			}
			p.link.Set(constrained(150))
			p.watch(6 * second)
			before := p.tiles[1].audioPackets.Load()
			if got := p.watch(4 * second); slices.Max(got.layers) != paused || p.tiles[1].audioPackets.Load()-before < 194 {
				p.Errorf("audio only: got the layers %v and %d of 200 audio packets", got.layers, p.tiles[1].audioPackets.Load()-before)
			}
			p.link.Set(constrained(8000))
			p.settles("wide", 9*second, paused, high, high)
		})
	})
}
