package packager

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// A browser removes a picture that the next video overlaps, with the B-frames that depend on it,
// and that leaves a hole in its buffer.
func TestReorderedVideoEndsBeforeTheNextBegins(t *testing.T) {
	changes := map[string]func(*studio){
		"handover": func(s *studio) {
			s.cfg.Resume = s.packager.Handover()
			s.observe()
			s.of("audio").end = 0 // audio frames overhang the discontinuity
			s.start()
		},
		"program": func(s *studio) {
			s.publish("guest", true).send(&stream{tag: "g", width: 320})
			if _, err := s.rooms.Update(testRoom, sfu.Settings{Program: "guest", ProgramAudio: "main"}); err != nil {
				s.t.Fatal(err)
			}
		},
	}
	for name, change := range changes {
		for delay := time.Duration(0); delay < 1300*time.Millisecond; delay += 110 * time.Millisecond {
			t.Run(fmt.Sprint(name, "/", delay), func(t *testing.T) {
				inStudio(t, func(t *testing.T, s *studio) {
					s.onAir(&stream{tag: "v", gop: 31, reorders: true})
					s.start()
					s.run(time.Second)
					time.Sleep(delay)
					change(s)
					s.run(2 * time.Second)
					samples := s.of("source").samples()
					for i, key := range samples {
						if key.key && slices.ContainsFunc(samples[:i], func(o seenSample) bool { return o.pts >= key.pts }) {
							t.Errorf("the keyframe at %v overlaps a picture that was sent before it", key.pts)
						}
					}
					if late := s.cfg.Silence.Late() + s.cfg.Silence.Encoder(); late > 0 {
						t.Errorf("got %v of audio counted as replaced, want none", late)
					}
				})
			})
		}
	}
}
