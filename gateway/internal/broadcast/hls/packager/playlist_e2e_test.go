//go:build e2e

package packager

import (
	"fmt"
	"testing"
	"time"
)

// The monitor checks the length of every playlist.
func TestPlaylistsBeginWithGaps(t *testing.T) {
	for _, seconds := range []int{1, 4, 12} {
		t.Run(fmt.Sprint("keyframes every ", seconds, " s"), func(t *testing.T) {
			inStudio(t, func(t *testing.T, s *studio) {
				s.onAir(&stream{tag: "v", fps: 5, gop: 5 * seconds})
				s.start()
				for _, name := range []string{"source", "audio"} {
					if h := s.of(name); !h.playlist.Segments[0].Gap || len(h.segments) == 0 || h.duration() < minHoldBack {
						t.Fatalf("want gaps, and then enough media to start:\n%s", h.text)
					}
				}
				s.run(max(listedTime, time.Duration(minListed*seconds)*time.Second))
				if h := s.of("source"); h.playlist.Segments[0].Gap {
					t.Errorf("the gaps are still listed:\n%s", h.text)
				}
			})
		})
	}
}
