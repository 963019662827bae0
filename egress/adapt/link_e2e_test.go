//go:build e2e

package adapt_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/egress/adapt"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestDownAndUp(t *testing.T) {
	for _, c := range []struct {
		fast, slow    int
		queue, freeze time.Duration
		layer         int
	}{
		{5000, 800, 200 * ms, 500 * ms, middle},
		{3000, 500, 200 * ms, 800 * ms, low},
		{5000, 2200, 200 * ms, 800 * ms, middle},
		{5000, 800, 60 * ms, 800 * ms, middle},
		{5000, 800, 2 * second, 800 * ms, middle},
	} {
		for phase := range time.Duration(testwait.Size(1, 8)) { // vary the phase of keyframes and feedback
			t.Run(fmt.Sprint(c.fast, c.slow, c.queue), func(t *testing.T) {
				simulate(t, simulcast(), func(w *simulation) {
					link := constrained(c.slow)
					link.Queue = c.queue
					v := w.addViewer(constrained(c.fast))
					v.watch(5*second + phase*237*ms)
					w.want("down", v.watchOver(link, 20*second+phase*300*ms), 2*second+c.queue/2, c.freeze, high, c.layer)
					if r := v.reception(); r.Estimate < int64(c.slow)*800 || r.Estimate > int64(c.slow)*1100 || w.rooms.Stats().Lowered != 1 {
						w.Errorf("got %+v and %+v", r, w.rooms.Stats())
					}
					w.want("up", v.watchOver(constrained(c.fast), 12*second), 10*second, 300*ms, c.layer, high)
				})
			})
		}
	}
}

// None of these impairments causes a downgrade.
func TestNoFalseAlarm(t *testing.T) {
	for name, link := range map[string]gatewaytest.Impairment{
		"10 % loss":      {Delay: 25 * ms, Loss: 0.1},
		"20 % loss":      {Delay: 25 * ms, Loss: 0.2},
		"bursts of loss": {Delay: 25 * ms, BurstEnter: 0.0006, BurstLeave: 0.03},
		"a longer route": {Delay: 175 * ms, Loss: 0.05},
		"jitter":         {Delay: 45 * ms, Jitter: 20 * ms},
		"heavy jitter":   {Delay: 125 * ms, Jitter: 100 * ms},
		"stalls":         {Delay: 25 * ms, Stall: 200 * ms},
		"just enough":    constrained(2900),
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, simulcast(), func(w *simulation) {
				v := w.addViewer(constrained(0))
				v.watch(2 * second)
				w.want(name, v.watchOver(link, time.Duration(testwait.Size(20, 300))*second), 3*second, 5*second, high)
			})
		})
	}
}

func TestWithoutTransportFeedback(t *testing.T) {
	simulate(t, simulcast(), func(w *simulation) {
		v := w.addViewer(constrained(5000), withoutTransportCC)
		v.watch(3 * second)
		seen := v.watchOver(constrained(1000), 2*time.Minute)
		if r := v.reception(); seen.Until(middle) > 4*second || len(seen.Layers()) > 8 || seen.Quality() < 1.7 || r.Feedback != adapt.Reports || r.Cause != "loss" {
			w.Errorf("got the layers %v, %.2f in the mean, and %+v", seen.Layers(), seen.Quality(), r)
		}
		w.want("up", v.watchOver(constrained(5000), 65*second), 65*second, 300*ms, middle, high)
	})
}
