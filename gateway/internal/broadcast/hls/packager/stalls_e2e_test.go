//go:build e2e

package packager

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/playout"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// TestOrdinaryStreams plays sessions with stalls, changes of size, turns and late tracks, one
// after another. The monitor checks every playlist.
func TestOrdinaryStreams(t *testing.T) {
	for seed := range uint64(testwait.Size(4, 200)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inStudio(t, func(t *testing.T, s *studio) {
				show := &randomShow{studio: s, r: rand.New(rand.NewPCG(seed, 2))}
				if seed%2 == 0 {
					show.service = s.transcoder()
				}
				s.maxLag += playout.AudioGrace
				for at := show.upTo(6 * time.Second); at < 2*time.Minute; at += show.upTo(4 * time.Second) {
					length := show.upTo([]time.Duration{time.Second, time.Second, 3 * time.Second}[show.r.IntN(3)])
					s.stalls, at = append(s.stalls, [2]time.Duration{at, at + length}), at+length
				}
				for session := range 3 {
					show.session(fmt.Sprint("a", session))
					s.run(show.upTo(3 * time.Second))
				}
				s.run(2 * time.Second)
				s.checkOpen()
				show.checkAudio()
			})
		})
	}
}
