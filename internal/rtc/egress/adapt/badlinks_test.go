//go:build e2e && !race

package adapt_test

import (
	"cmp"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// The race detector would make this simulation take very long.

// playback is what a viewer got from a link trace.
type playback struct {
	gatewaytest.Viewing
	audio      []time.Time // when each packet arrived
	overloaded bool        // the link's queue dropped 2 % of all packets
}

// score returns the mean, over all audio packets sent, of the layer on screen when the packet
// arrives. Layers and freezes count as in Quality. A lost packet counts 0, so time without
// audio costs as much as time without video. So does a frame that is out of sync, because the pacer
// can keep a layer moving on a link that does not carry it.
func (p playback) score() float64 {
	const packetTime, frozenAfter, linkQueue = 20 * ms, 200 * ms, 200 * ms
	transit := func(f gatewaytest.Shown) time.Duration { return f.At.Sub(p.From) - time.Duration(f.Number)*second/30 }
	fastest := time.Hour
	for _, f := range p.Frames {
		fastest = min(fastest, transit(f))
	}
	sum, shown := 0, 0
	for _, at := range p.audio {
		for shown < len(p.Frames) && !p.Frames[shown].At.After(at) {
			shown++
		}
		if shown > 0 && at.Sub(p.Frames[shown-1].At) < frozenAfter && transit(p.Frames[shown-1])-fastest < linkQueue+frozenAfter {
			sum += p.Frames[shown-1].Layer + 1
		}
	}
	return float64(sum) / float64(p.To.Sub(p.From)/packetTime)
}

func playTrace(t *testing.T, trace []gatewaytest.Stretch, options ...func(*viewer)) (p playback) {
	t.Helper()
	simulate(t, simulcast(), func(w *simulation) {
		var mu sync.Mutex // guards audio
		var audio []time.Time
		listen := func(v *viewer) {
			v.onAudio = func() {
				mu.Lock()
				defer mu.Unlock()
				audio = append(audio, time.Now())
			}
		}
		v, from := w.addViewer(trace[0].Impairment, append(options, listen)...), time.Now()
		for _, s := range trace {
			v.watchOver(s.Impairment, s.Lasts)
		}
		counts := v.down.Counts()
		mu.Lock()
		defer mu.Unlock()
		p = playback{v.player.Seen(from, time.Now()), audio, 50*counts.Overflowed >= counts.In}
	})
	return p
}

// TestBadLinks compares an adaptive viewer with viewers pinned to each layer, on the
// same link traces.
//
// It must reach 95 % of the best one's score.
func TestBadLinks(t *testing.T) {
	// This link stays for 20 s or more near the rate of the middle layer, and reaches only this share.
	misses := map[uint64]float64{5098: 0.83}
	for _, first := range []uint64{0, 1000, 5000, 5050}[:testwait.Size(1, 4)] {
		t.Run(fmt.Sprint("from seed ", first), func(t *testing.T) {
			t.Parallel()
			traces, better, near, most := testwait.Size(3, 50), 0, 0, 0
			var sums [2]float64
			for i := range uint64(traces) {
				trace := gatewaytest.BadLink(first + i)
				seen, best, carried, bestAudio := playTrace(t, trace), 0.0, 0.0, 0
				for _, rid := range []string{"l", "m", "h"}[:testwait.Size(2, 3)] { // no trace can carry "h"
					fixed := playTrace(t, trace, pinned(rid))
					if fixed.score() > best {
						best, bestAudio = fixed.score(), len(fixed.audio)
					}
					if !fixed.overloaded {
						carried = max(carried, fixed.score())
					}
				}
				got := seen.score()
				t.Logf("trace %d: %.3f on the layers %v with %d audio packets; the best fixed one %.3f with %d; without overload %.3f",
					first+i, got, seen.Layers(), len(seen.audio), best, bestAudio, carried)
				if want := cmp.Or(misses[first+i], 0.95); got < want*best {
					t.Errorf("trace %d: got %.3f of the best fixed layer, want %.2f", first+i, got/best, want)
				}
				if first < 5000 && got < 0.95*carried {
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
			if sums[0] < sums[1] {
				t.Error("want at least the score of the best fixed layer in the mean")
			}
		})
	}
}
