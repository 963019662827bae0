package load

import (
	"math"
	"testing"
	"time"
)

// Children take CPU from viewers, but are no part of what a viewer costs.
func TestChildrenCountInAdmission(t *testing.T) {
	w := newSimulation(t, 1)
	const children = 0.4
	for range 1000 {
		w.s.children += time.Duration(children * float64(sampleInterval))
		w.offer(12, 100*time.Millisecond)
		w.tick()
	}
	w.wantUsed(viewerLimit-children-0.05, viewerLimit-children+0.01)
	if got := w.controller.cpu.cost(1); math.Abs(got-w.cost) > w.cost/10 {
		t.Errorf("got a viewer cost of %g, want %g", got, w.cost)
	}
	w.advance(20 * time.Second) // the children have exited
	if got := w.offer(500, 0); got != 500 {
		t.Errorf("%d of 500 viewers were admitted after the children had exited", got)
	}
}
