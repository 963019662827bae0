package sfu

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// A loop that removes some of its subscriptions still visits each one once.
func TestSubscriptionSet(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var set subscriptionSet
	var want []*Subscription
	for range 200 {
		for range rng.IntN(4) {
			want = append(want, new(Subscription))
			set.add(want[len(want)-1])
		}
		unvisited := slices.Clone(want)
		for s := range set.all {
			i := slices.Index(unvisited, s)
			if i < 0 {
				t.Fatal("got a subscription twice, or after its removal")
			}
			unvisited = slices.Delete(unvisited, i, i+1)
			if rng.IntN(4) == 0 {
				set.remove(s)
				want = slices.DeleteFunc(want, func(o *Subscription) bool { return o == s })
			}
		}
		if len(unvisited) > 0 || set.len() != len(want) || len(set.index) != len(want) {
			t.Fatalf("got %d unvisited, %d listed and %d indexed, want 0 and twice %d", len(unvisited), set.len(), len(set.index), len(want))
		}
	}
}
