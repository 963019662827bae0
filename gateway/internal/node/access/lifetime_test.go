package access

import (
	"testing"
	"time"
)

func TestRevocationLifetimeCoversOtherNodes(t *testing.T) {
	const day = 24 * time.Hour
	f := newFixture(t)
	node := func(lifetime time.Duration) *Authority {
		a := New(Config{Registry: f.registry, Policy: Policy{TokenLifetime: lifetime}})
		for range 2 {
			if err := a.announceLifetime(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		return a
	}
	// Room tokens last 12 hours, so a short setting must not shorten revocations.
	for _, step := range []struct{ setting, want time.Duration }{{0, day}, {time.Hour, day}, {7 * day, 7 * day}, {30 * day, 30 * day}, {2 * day, 30 * day}} {
		if here, there := node(step.setting).RevocationLifetime(), f.RevocationLifetime(); here != step.want || there != step.want {
			t.Errorf("setting %v: got %v on the node and %v on another, want %v", step.setting, here, there, step.want)
		}
	}
	if got := len(f.registry.Keys(lifetimeUse)); got != 2 {
		t.Errorf("got %d announcements, want 2", got)
	}
}
