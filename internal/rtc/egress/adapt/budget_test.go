//go:build e2e

package adapt_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// In place of a layer.
const (
	paused = -1
	lower  = -2 // low or middle, whichever the remainder allows
)

func matches(got, want []int) bool {
	return slices.EqualFunc(got, want, func(g, w int) bool { return g == w || w == lower && (g == low || g == middle) })
}

// smallSimulcast has layers of 100, 300 and 900 kbit/s, which are quick to simulate.
func smallSimulcast() []*gatewaytest.Encoder {
	return []*gatewaytest.Encoder{gatewaytest.FakeEncoder("l", low, 100), gatewaytest.FakeEncoder("m", middle, 300), gatewaytest.FakeEncoder("h", high, 900)}
}

// participant receives several publications over one link.
type participant struct {
	*simulation
	link  *gatewaytest.Direction
	tiles []*viewer
	rng   *rand.Rand
}

// simulateCall runs a test with a participant that receives one publication for each
// priority, with audio, under the given budget key. The seed shifts keyframes and feedback.
func simulateCall(t *testing.T, seed uint64, key string, link gatewaytest.Impairment, priorities []int, test func(*participant)) {
	t.Helper()
	simulateCallWith(t, seed, sfu.SubscriptionConfig{Budget: key}, link, priorities, test)
}

// simulateCallWith is simulateCall with a configuration for every tile.
func simulateCallWith(t *testing.T, seed uint64, cfg sfu.SubscriptionConfig, link gatewaytest.Impairment, priorities []int, test func(*participant)) {
	t.Helper()
	simulate(t, nil, func(w *simulation) {
		p := &participant{simulation: w, link: gatewaytest.NewDirection(seed, nil), rng: rand.New(rand.NewPCG(seed, 1))}
		w.Cleanup(p.link.Close)
		for i := range priorities {
			w.publishAs(fmt.Sprint("p", i), smallSimulcast())
			p.wait(500 * ms)
		}
		sleep(2 * second)
		for i, priority := range priorities {
			cfg.Steering.Priority = priority
			p.open(fmt.Sprint("p", i), cfg, link)
			p.wait(50 * ms)
		}
		test(p)
	})
}

func (p *participant) wait(atMost time.Duration) {
	sleep(time.Duration(p.rng.Int64N(int64(atMost))))
}

func (p *participant) open(publication string, cfg sfu.SubscriptionConfig, link gatewaytest.Impairment) {
	cfg.Session = publication
	p.tiles = append(p.tiles, p.openViewer(publication, cfg, link, func(v *viewer) {
		v.down.Close()
		v.down, v.sharesLink = p.link, true
	}))
}

func (p *participant) steer(tile int, edit func(*sfu.Steering)) {
	must(p.tiles[tile].Steer(edit, nil))
	script.awaitTurn()
}

// period is what the participant got during some time.
type period struct {
	layers  []int // of each tile at the end
	changes int
	freeze  time.Duration // the longest of a tile that has video at the end
	first   gatewaytest.Viewing
	dropped uint64 // packets that did not fit the link's queue
}

func (p *participant) watch(d time.Duration) (got period) {
	from, before := time.Now(), p.link.Counts().Overflowed
	sleep(d)
	got.dropped = p.link.Counts().Overflowed - before
	for i, v := range p.tiles {
		seen, layer := v.player.Seen(from, time.Now()), paused
		if n := len(seen.Frames); n > 0 && time.Since(seen.Frames[n-1].At) < second {
			layer, got.freeze = seen.Frames[n-1].Layer, max(got.freeze, seen.Freeze())
		}
		if i == 0 {
			got.first = seen
		}
		got.layers, got.changes = append(got.layers, layer), got.changes+max(0, len(seen.Layers())-1)
	}
	return got
}

// settles checks that the tiles reach the layers within the given time, and then keep them
// without loss or freezes.
func (p *participant) settles(what string, within time.Duration, layers ...int) {
	p.Helper()
	change, steady := p.watch(within), p.watch(time.Duration(testwait.Size(3, 40))*second)
	p.Logf("%s: layers %v after %d changes, %d drops and a freeze of %v; then %d changes, %d drops and a freeze of %v; estimate %d",
		what, change.layers, change.changes, change.dropped, change.freeze, steady.changes, steady.dropped, steady.freeze, p.tiles[0].reception().Estimate)
	spare := 0 // changes of the tiles that get the remainder
	if slices.Contains(layers, lower) {
		spare = 1
	}
	if !matches(change.layers, layers) || !matches(steady.layers, layers) || steady.changes > spare || steady.dropped > 5 || steady.freeze > 400*ms {
		p.Errorf("%s: want a steady %v, got %v", what, layers, steady.layers)
	}
}

func forSeeds(t *testing.T, test func(*testing.T, uint64)) {
	t.Helper()
	t.Parallel()
	for seed := range uint64(testwait.Size(1, 12)) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { test(t, seed) })
	}
}

func TestBudgetKeepsTheSpeakerHigh(t *testing.T) {
	forSeeds(t, changeSpeakerOnNarrowLink)
	// With these seeds, the change of speaker causes a step down soon after a step up.
	for _, seed := range []uint64{36, 71} {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { changeSpeakerOnNarrowLink(t, seed) })
	}
}

// On the wire the layers take about 115, 325 and 960 kbit/s, and each audio track 40.
func changeSpeakerOnNarrowLink(t *testing.T, seed uint64) {
	t.Helper()
	simulateCall(t, seed, "key", constrained(8000), []int{1, 0, 0, 0}, func(p *participant) {
		p.watch(2 * second)
		p.link.Set(constrained(1750))
		p.settles("narrow", 8*second, high, lower, lower, lower)
		p.steer(0, func(s *sfu.Steering) { s.Priority = 0 })
		p.steer(2, func(s *sfu.Steering) { s.Priority = 1 })
		p.settles("another speaker", second, lower, lower, high, lower)
		p.link.Set(constrained(8000))
		p.settles("wide", 7*second, high, high, high, high)
	})
}
