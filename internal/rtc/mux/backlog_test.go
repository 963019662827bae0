package mux

import "testing"

func TestBacklogEndsWhenTheSocketIsFirstEmpty(t *testing.T) {
	var p readPeriod
	if p.isBacklog() {
		t.Error("got a backlog from a reader that reports nothing")
	}
	for i, step := range []struct{ active, want bool }{{true, true}, {true, true}, {false, false}, {true, false}} {
		p.setActive(step.active)
		if p.isBacklog() != step.want {
			t.Errorf("step %d: got %t, want %t", i, p.isBacklog(), step.want)
		}
	}
}
