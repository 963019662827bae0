//go:build e2e && long

package adapt_test

import "testing"

func TestBudgetFillsAWideLink(t *testing.T) {
	t.Parallel()
	simulateCall(t, 1, "key", constrained(8000), []int{1, 0, 0, 0}, func(p *participant) {
		if got := p.watch(10 * second); !matches(got.layers, []int{high, high, high, high}) {
			p.Errorf("got the layers %v 10 s after joining, want all high", got.layers)
		}
	})
}
