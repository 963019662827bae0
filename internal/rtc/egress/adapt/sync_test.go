//go:build e2e

package adapt_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// worstSkew returns how far the frames' timestamps move against their capture times. A player
// schedules frames by their timestamps, and those of audio never move, so this is the error
// in lip sync. A frame that the next one replaces within 2 ms is not displayed.
func worstSkew(v gatewaytest.Viewing) (worst time.Duration) {
	for i, f := range v.Frames[:len(v.Frames)-1] {
		if first := v.Frames[0]; v.Frames[i+1].Timestamp-f.Timestamp > 180 {
			ticks := int32(f.Timestamp-first.Timestamp) - int32(3000*(f.Number-first.Number))
			worst = max(worst, (time.Duration(ticks) * second / 90000).Abs())
		}
	}
	return worst
}

func TestLipSync(t *testing.T) {
	cycle := func(every time.Duration) func(*simulation, *viewer) {
		return func(w *simulation, v *viewer) {
			for i := range testwait.Size(12, 300) {
				pinned(w.encoders[i%3].RID)(v)
				sleep(every)
			}
		}
	}
	for name, c := range map[string]struct {
		deaf bool
		run  func(*simulation, *viewer)
	}{
		"back to a recent keyframe": {false, cycle(61 * ms)},
		"periodic keyframes":        {true, cycle(710 * ms)},
		"bad links": {false, func(_ *simulation, v *viewer) {
			for seed := range uint64(testwait.Size(1, 20)) {
				for _, s := range gatewaytest.BadLink(seed) {
					v.watchOver(s.Impairment, s.Lasts/8)
				}
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, simulcast(), func(w *simulation) {
				for _, e := range w.encoders {
					e.Deaf.Store(c.deaf)
				}
				v := w.addViewer(constrained(0))
				v.watch(2 * second)
				from := time.Now()
				v.watch(100 * ms)
				c.run(w, v)
				v.watchOver(constrained(0), 2*second)
				seen := v.player.Seen(from, time.Now())
				w.Logf("%d changes, a skew of %v at most", len(seen.Layers())-1, worstSkew(seen))
				if len(seen.Layers()) < 2 || worstSkew(seen) > 10*ms {
					w.Error("want a change, and 10 ms at most")
				}
			})
		})
	}
}
