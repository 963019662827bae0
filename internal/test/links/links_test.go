// Package links plays one stream over a bad link in virtual time, from the real SFU and from a
// plain forwarder that only answers NACKs. Sluice must not do worse. A seed decides the stream, the
// link and the player, and a run is reproducible:
//
//	go test ./internal/test/links -run Seeds -seeds=0-999 -v
//	go test ./internal/test/links -run Seeds -seeds=17 -v -events
package links

import (
	"flag"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

var (
	seedList   = flag.String("seeds", "0-19,248,10297,10639"+testwait.Size("", ",+1000"), "the seeds, such as 0-99,417, or +500 for new ones")
	showEvents = flag.Bool("events", false, "print each loss, request and freeze of Sluice's viewer")
)

const (
	second = time.Second
	ms     = time.Millisecond
)

// TestSeeds lets one seed in fifty miss, and so none of a short list. On a link that barely carries
// the stream, one more lost packet can decide the result of either server.
func TestSeeds(t *testing.T) {
	seeds := sim.ParseSeeds(t, *seedList)
	misses := make(chan string, len(seeds))
	t.Cleanup(func() {
		report := t.Log
		if len(misses) > len(seeds)/50 {
			report = t.Error
		}
		for len(misses) > 0 {
			report(<-misses)
		}
	})
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Parallel()
			s := scenarioOf(seed)
			got, plain := s.playSluice(t), s.play(t, newForwarder)
			t.Logf("%v\nsluice: %v\nplain:  %v", s, got, plain)
			if harm := harm(got, plain); harm != "" {
				misses <- fmt.Sprintf("seed %d: %s", seed, harm)
			}
		})
	}
}

// harm returns in what Sluice has done worse than the forwarder, or "".
func harm(got, plain result) string {
	switch {
	case got.still() > plain.still()+300*ms:
		return fmt.Sprintf("got %v without a moving picture, want at most 300ms more than the forwarder's %v", got.still(), plain.still())
	case got.lostAudio > plain.lostAudio+0.01:
		return fmt.Sprintf("got %.1f %% of the audio lost, want at most 1 %% more than the forwarder's %.1f %%", 100*got.lostAudio, 100*plain.lostAudio)
	}
	return ""
}

func (s scenario) playSluice(t *testing.T) (r result) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { r = s.play(t, newSluice) })
	return r
}
