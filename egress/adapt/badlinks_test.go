//go:build !race

package adapt_test

import (
	"fmt"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// The race detector would make this simulation take very long.

// TestBadLinks compares an adaptive viewer with viewers pinned to each layer, on the
// same link traces.
//
// Quality ignores audio and short freezes, so a layer that exceeds the link by up to a fifth
// scores higher than the next one. The controller leaves such a layer on purpose. It must
// match the best layer that does not overload the link on every trace, and the best of all
// on most.
func TestBadLinks(t *testing.T) {
	for _, first := range []uint64{0, 1000}[:long(1, 2)] {
		t.Run(fmt.Sprint("from seed ", first), func(t *testing.T) {
			traces, better, near, most := long(3, 50), 0, 0, 0
			var sums [2]float64
			for i := range uint64(traces) {
				trace := gatewaytest.BadLink(first + i)
				seen, best, carried, bestAudio := playTrace(t, trace), 0.0, 0.0, int64(0)
				for _, rid := range []string{"l", "m", "h"}[:long(2, 3)] { // no trace can carry "h"
					fixed := playTrace(t, trace, pinned(rid))
					if fixed.Quality() > best {
						best, bestAudio = fixed.Quality(), fixed.audio
					}
					if !fixed.overloaded {
						carried = max(carried, fixed.Quality())
					}
				}
				got := seen.Quality()
				t.Logf("trace %d: %.2f on the layers %v with %d audio packets; the best fixed one %.2f with %d; without overload %.2f",
					first+i, got, seen.Layers(), seen.audio, best, bestAudio, carried)
				if got < 0.95*carried {
					t.Errorf("trace %d: want 95%% of the best layer that does not overload the link", first+i)
				}
				if got >= best {
					better++
				}
				if got >= 0.95*best {
					near++
				}
				sums[0], sums[1], most = sums[0]+got, sums[1]+best, max(most, len(seen.Layers())-1)
			}
			t.Logf("of %d traces %d are at least as good as the best fixed layer, %d within 5 %% of it; %.2f against %.2f in the mean; %d changes a minute at most",
				traces, better, near, sums[0]/float64(traces), sums[1]/float64(traces), most)
			if sums[0] < 0.9*sums[1] || near < traces*4/5 {
				t.Error("want 90% of the best fixed layer in the mean, and 95% on four traces in five")
			}
		})
	}
}
